/** The texts of an inventory. Their parse and last edit are cached, since a large one takes seconds to read. */
import { type EditedInventories, type FirstOfGroup, type LeavingIdentity, editInventories } from "./edit.ts";
import { type Inventories, type NamedText, readInventories } from "./files.ts";
import { type VarsFiles, noVarsFiles } from "./model/inventory.ts";

/** What was made of the texts so far. */
interface KnownOfTexts {
  read?: Inventories;
  edit?: { readonly asked: string; readonly made: EditedInventories };
  other?: InventoryTexts;
}

export class InventoryTexts<File extends NamedText = NamedText> {
  /** In the order in which Ansible reads them. */
  readonly files: readonly File[];
  readonly beside: VarsFiles;
  readonly #known: KnownOfTexts;

  /** @param like earlier texts, whose cache is reused if they are the same */
  constructor(files: readonly File[], like?: InventoryTexts, beside = like?.beside ?? noVarsFiles) {
    this.beside = beside;
    this.files = files;
    const isSame =
      like?.beside === beside &&
      like.files.length === files.length &&
      files.every(({ path, text }, at) => path === like.files[at]?.path && text === like.files[at].text);
    this.#known = isSame ? like.#known : {};
  }

  /** @throws Refusal as `readInventories` does */
  read(): Inventories {
    return (this.#known.read ??= readInventories(this.files, this.beside));
  }

  /**
   * The inventory without these hosts. The planners and checks of a plan ask for the same edit, so the last one is
   * kept.
   * @throws Refusal as `editInventories` does
   */
  edited(leaving: readonly LeavingIdentity[], firsts: readonly FirstOfGroup[]): EditedInventories {
    const question = JSON.stringify([leaving, firsts]);
    if (this.#known.edit?.asked !== question)
      this.#known.edit = { asked: question, made: editInventories(this.read(), leaving, firsts) };
    return this.#known.edit.made;
  }

  /** The inventory in another state, as git has it or with more files. The last such state is kept. */
  other<Other extends NamedText>(files: readonly Other[]): InventoryTexts<Other> {
    const other = new InventoryTexts(files, this.#known.other, this.beside);
    this.#known.other = other;
    return other;
  }
}

/** The files of an inventory. The parsed result and the last edit are cached, since parsing can take seconds. */
import { type EditedInventories, type FirstOfGroup, type LeavingIdentity, editInventories } from "./edit.ts";
import { type Inventories, type NamedText, readInventories } from "./files.ts";
import { type VarsFiles, noVarsFiles } from "./model/inventory.ts";

/** The cached parse result, last edit, and last result of `other`. */
interface KnownOfTexts {
  read?: Inventories;
  edit?: { readonly asked: string; readonly made: EditedInventories };
  other?: InventoryTexts;
}

export class InventoryTexts<File extends NamedText = NamedText> {
  /** The files in the order in which Ansible reads them. */
  readonly files: readonly File[];
  /** The variables from the `group_vars` and `host_vars` folders next to the inventory. */
  readonly beside: VarsFiles;
  readonly #known: KnownOfTexts;

  /** @param previous an earlier instance, whose cache is reused if its files are identical */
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
   * Returns the inventory without these hosts. The last result is cached, because the planners and checks all request
   * the same edit. @throws Refusal as `editInventories` does
   */
  edited(leaving: readonly LeavingIdentity[], firsts: readonly FirstOfGroup[]): EditedInventories {
    const question = JSON.stringify([leaving, firsts]);
    if (this.#known.edit?.asked !== question)
      this.#known.edit = { asked: question, made: editInventories(this.read(), leaving, firsts) };
    return this.#known.edit.made;
  }

  /** Returns another version of the inventory, e.g. as committed in git or with more files. The last one is cached. */
  other<Other extends NamedText>(files: readonly Other[]): InventoryTexts<Other> {
    const other = new InventoryTexts(files, this.#known.other, this.beside);
    this.#known.other = other;
    return other;
  }
}

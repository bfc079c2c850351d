/** The files of an inventory. The parsed result and the last edit are cached, since parsing can take seconds. */
import { type EditedInventories, type FirstOfGroup, type LeavingIdentity, editInventories } from "./edit.ts";
import { type Inventories, type FileText, readInventories } from "./files.ts";
import { type VarsFiles, noVarsFiles } from "./model/inventory.ts";

interface InventoryCache {
  read?: Inventories;
  edit?: { readonly asked: string; readonly made: EditedInventories };
  other?: InventoryTexts;
}

export class InventoryTexts<File extends FileText = FileText> {
  /** The files in the order in which Ansible reads them. */
  readonly files: readonly File[];
  /** The variables from the `group_vars` and `host_vars` folders next to the inventory. */
  readonly beside: VarsFiles;
  readonly #cache: InventoryCache;

  /** @param oldTexts an earlier instance; its parsed result is reused if it has the same files */
  constructor(files: readonly File[], previous?: InventoryTexts, varsFiles = previous?.beside ?? noVarsFiles) {
    this.beside = varsFiles;
    this.files = files;
    const hasSameFiles =
      previous?.beside === varsFiles &&
      previous.files.length === files.length &&
      files.every(({ path, text }, at) => path === previous.files[at]?.path && text === previous.files[at].text);
    this.#cache = hasSameFiles ? previous.#cache : {};
  }

  /** Parses the inventory, or returns the cached result. @throws Refusal if a line cannot be parsed */
  read(): Inventories {
    return (this.#cache.read ??= readInventories(this.files, this.beside));
  }

  /** Plans the hosts' removal. The last result is cached, as every check needs it. @throws Refusal if unsafe */
  edited(leaving: readonly LeavingIdentity[], firsts: readonly FirstOfGroup[]): EditedInventories {
    const cacheKey = JSON.stringify([leaving, firsts]);
    if (this.#cache.edit?.asked !== cacheKey)
      this.#cache.edit = { asked: cacheKey, made: editInventories(this.read(), leaving, firsts) };
    return this.#cache.edit.made;
  }

  /** Returns an instance for another version of the files, e.g. the one committed in git. The last one is cached. */
  other<Other extends FileText>(files: readonly Other[]): InventoryTexts<Other> {
    const other = new InventoryTexts(files, this.#cache.other, this.beside);
    this.#cache.other = other;
    return other;
  }
}

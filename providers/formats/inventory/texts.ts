/** The files of an inventory. The parsed result and the last edit are cached, since parsing can take seconds. */
import { type EditedInventories, type GroupFirstHost, type LeavingIdentity, editInventories } from "./edit.ts";
import { type Inventories, type FileText, readInventories } from "./files.ts";
import { type VarsFiles, noVarsFiles } from "./model/inventory.ts";

interface InventoryCache {
  read?: Inventories;
  edit?: { readonly cacheKey: string; readonly result: EditedInventories };
  other?: InventoryTexts;
}

export class InventoryTexts<File extends FileText = FileText> {
  /** The files in the order in which Ansible reads them. */
  readonly files: readonly File[];
  /** The variables from the `group_vars` and `host_vars` folders next to the inventory. */
  readonly varsFiles: VarsFiles;
  readonly #cache: InventoryCache;

  /** @param oldTexts an earlier instance; its parsed result is reused if it has the same files */
  constructor(files: readonly File[], oldTexts?: InventoryTexts, varsFiles = oldTexts?.varsFiles ?? noVarsFiles) {
    this.varsFiles = varsFiles;
    this.files = files;
    const hasSameFiles =
      oldTexts?.varsFiles === varsFiles &&
      oldTexts.files.length === files.length &&
      files.every(({ path, text }, at) => path === oldTexts.files[at]?.path && text === oldTexts.files[at].text);
    this.#cache = hasSameFiles ? oldTexts.#cache : {};
  }

  /** Parses the inventory, or returns the cached result. @throws Refusal if a line cannot be parsed */
  read(): Inventories {
    return (this.#cache.read ??= readInventories(this.files, this.varsFiles));
  }

  /** Plans the hosts' removal. The last result is cached, as every check needs it. @throws Refusal if unsafe */
  planEdits(leavingHosts: readonly LeavingIdentity[], firstHosts: readonly GroupFirstHost[]): EditedInventories {
    const cacheKey = JSON.stringify([leavingHosts, firstHosts]);
    if (this.#cache.edit?.cacheKey !== cacheKey)
      this.#cache.edit = { cacheKey, result: editInventories(this.read(), leavingHosts, firstHosts) };
    return this.#cache.edit.result;
  }

  /** Returns an instance for another version of the files, e.g. the one committed in git. The last one is cached. */
  other<Other extends FileText>(files: readonly Other[]): InventoryTexts<Other> {
    return (this.#cache.other = new InventoryTexts(files, this.#cache.other, this.varsFiles));
  }
}

/** Finds the other objects that share bytes with erased versions. What it can't trace, it reports as unknown. */
import { toHex } from '../../../s3db/key_bytes.ts';
import { contentOf } from '../content/find_content.ts';
import type { EngineContext } from '../context.ts';
import { ownedParts } from '../rows/content_row.ts';
import { readReferences, type ObjectName } from '../rows/reference_rows.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { entriesOf, keptObject, undoEntries } from '../rows/undo_rows.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { someVersions } from '../versions/late_versions.ts';
import { historiesNamed } from './history.ts';

const maxNames = 20;
/** References to one content, and entries of one key, that are looked at. */
const maxRows = 1000;
/** Content IDs that are remembered. */
const maxIds = 100_000;

export class Copies {
  readonly #context: EngineContext;
  /** The content rows that the erased versions own, by their IDs in hexadecimal. */
  readonly #erased = new Set<string>();
  /** The rows that keep some of their bytes, with the object that had each when the reference was made. */
  readonly #keepers = new Map<string, ObjectName | undefined>();
  #isIncomplete = false;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /** Takes a version before it is erased. */
  async lookAt(version: VersionRow | undefined): Promise<void> {
    const content = version && (await contentOf(this.#context, version.contentId));
    if (content === undefined) return;
    if (this.#erased.size < maxIds)
      for (const id of [content.contentId, ...ownedParts(content.row)]) this.#erased.add(toHex(id));
    const { sharedFrom = content.contentId, parts = [] } = content.row;
    for (const id of [sharedFrom, ...parts.map(({ contentId }) => contentId)]) {
      const { holders, isOwnerGone } = await readReferences(this.#context.state, id, maxRows);
      this.#isIncomplete ||= holders.length >= maxRows || this.#keepers.size >= maxIds;
      if (this.#keepers.size >= maxIds) return;
      for (const { contentId, holder } of holders) this.#keepers.set(toHex(contentId), holder);
      if (holders[0] !== undefined && !isOwnerGone) this.#keepers.set(toHex(id), holders[0].origin);
    }
  }

  async result(): Promise<{ readonly copies: ObjectName[]; readonly hasMoreCopies: boolean }> {
    const owned = new Map<string, ReadonlySet<string>>();
    const copies = new Map<string, ObjectName>();
    let hasMoreCopies = this.#isIncomplete;
    for (const [id, name] of this.#keepers) {
      if (this.#erased.has(id) || (await this.#isGarbage(id))) continue;
      const text = `${name?.bucket}/${name?.key}`;
      if (name !== undefined && !owned.has(text) && owned.size < maxNames)
        owned.set(text, await this.#ownedBy(name));
      // A part can outlive its object, if that was copied as a whole.
      if (name !== undefined && owned.get(text)?.has(id) === true) copies.set(text, name);
      else hasMoreCopies = true;
    }
    return { copies: [...copies.values()], hasMoreCopies };
  }

  #isGarbage(id: string): Promise<boolean> {
    return this.#context.state.exists('objects', deletedKey(Buffer.from(id, 'hex')));
  }

  /** Returns the content rows of the key's newest versions, and of those that are kept. */
  async #ownedBy(name: ObjectName): Promise<ReadonlySet<string>> {
    const context = this.#context;
    const versions = (await someVersions(context, name))
      .map(({ row }) => row)
      .filter((row) => row.deleteMarker !== true);
    for (const { bucket } of await historiesNamed(context, name.bucket)) {
      const prefix = entriesOf(bucket.id, name.key).key;
      const { items } = await context.state.scan({ table: 'state', prefix, limit: maxRows });
      versions.push(...items.flatMap(({ value }) => keptObject(undoEntries.decode(value)) ?? []));
    }
    const ids = new Set<string>();
    for (const { contentId } of versions) {
      const content = ids.size < maxIds ? await contentOf(context, contentId) : undefined;
      for (const id of content === undefined ? [] : [contentId, ...ownedParts(content.row)])
        ids.add(toHex(id));
    }
    return ids;
  }
}

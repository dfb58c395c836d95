import { given } from '../../../base/given.ts';
import type { ListObjectsRequest, TagFilter } from '../../backend.ts';
import { deleteRow, tryBatch } from '../../state/state_rows.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { refuse, type EngineContext } from '../context.ts';
import { isConfirmed } from '../read_bucket.ts';
import { currentKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { tagEntryKey } from '../rows/tag_rows.ts';
import { existingObject } from '../versions/targets.ts';
import { readIndexedBucket } from './tag_backfill.ts';

const maxAttempts = 4;
/** Number of index entries that are read and checked together. */
const entriesPerScan = 100;
/** Number of stale or hidden entries after which a request gives up. */
const maxSkipped = 10_000;

type Request = ListObjectsRequest & { readonly tag: TagFilter };

/** Object that has the tag or, without `row`, a common prefix of such objects. */
interface Hit {
  readonly name: string;
  readonly row?: VersionRow;
}

/**
 * Returns the first `maxKeys + 1` hits in key order. The additional one shows that there is another page. The index
 * alone can't tell this, because its next entry may belong to an object whose tags the caller must not learn.
 * @throws BackendError ServiceUnavailable while the index is incomplete; AccessDenied or SlowDown if too many entries
 *   are hidden or stale
 */
export async function findTagged(context: EngineContext, request: Request): Promise<Hit[]> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const bucket = await readIndexedBucket(context, request);
    const search = new TagSearch(context, { request, bucket: bucket.row });
    const hits = await search.find({ ...request, count: request.maxKeys + 1, width: entriesPerScan });
    if (await isConfirmed(context, request, bucket)) return hits;
  }
  return refuse('SlowDown', 'The bucket keeps changing. Please try again.');
}

interface Range {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly startAfter?: string;
  /** Number of hits to find. */
  readonly count: number;
  /** Maximum number of entries that are checked at the same time. */
  readonly width: number;
}

/** One request's walk through the index entries of a tag. Every entry is checked against the row of its object. */
class TagSearch {
  readonly #context: EngineContext;
  readonly #request: Request;
  readonly #bucket: LoadedBucket;
  /** Common start of the row keys of the tag's entries. */
  readonly #base: Uint8Array;
  #stale = 0;
  #hidden = 0;

  constructor(
    context: EngineContext,
    { request, bucket }: { readonly request: Request; readonly bucket: LoadedBucket },
  ) {
    this.#context = context;
    this.#request = request;
    this.#bucket = bucket;
    this.#base = tagEntryKey(bucket.id, { tag: [request.tag.key, request.tag.value], key: '' });
  }

  async find({ prefix, delimiter = '', startAfter = '', count, width }: Range): Promise<Hit[]> {
    const hits: Hit[] = [];
    let position = startAfter === '' ? undefined : this.#rowKey(startAfter);
    let limit = Math.min(count, width);
    do {
      this.#checkLimits();
      const page = await this.#context.state.scan({
        table: 'state',
        prefix: this.#rowKey(prefix),
        limit,
        ...given({ startAfter: position, delimiter: delimiter === '' ? undefined : Buffer.from(delimiter) }),
      });
      const found = await Promise.all([
        ...page.items.map(({ key }) => this.#checkObject(this.#nameOf(key))),
        ...page.prefixes.map((key) => this.#checkPrefix(this.#nameOf(key))),
      ]);
      hits.push(...found.filter((hit) => hit !== undefined).sort(byName));
      position = page.next;
      limit = Math.min(found.includes(undefined) ? limit * 2 : count - hits.length, width);
    } while (position !== undefined && hits.length < count);
    return hits.slice(0, count);
  }

  /** A common prefix is listed only if one of its objects would be. */
  async #checkPrefix(prefix: string): Promise<Hit | undefined> {
    const { startAfter } = this.#request;
    // The width is small because a whole scan of prefixes is checked at the same time.
    const hits = await this.find({ prefix, ...given({ startAfter }), count: 1, width: 8 });
    return hits.length === 0 ? undefined : { name: prefix };
  }

  async #checkObject(name: string): Promise<Hit | undefined> {
    const { state } = this.#context;
    const { tag } = this.#request;
    const key = currentKey(this.#bucket.name, name);
    const bytes = await state.get('objects', key);
    const row = bytes === undefined ? undefined : decodeVersion(bytes);
    if (row?.tags?.get(tag.key) === tag.value && Buffer.compare(row.bucketId, this.#bucket.id) === 0) {
      if (tag.isVisible?.(this.#bucket, existingObject(name, row)) ?? true) return { name, row };
      this.#hidden++;
      return undefined;
    }
    this.#stale++;
    // The condition keeps the entry if the object has got the tag again since it was read.
    await tryBatch(state, {
      conditions: [
        { table: 'objects', key, ...(bytes === undefined ? { exists: false } : { equals: bytes }) },
      ],
      operations: [deleteRow(this.#rowKey(name))],
    });
    return undefined;
  }

  /** A short page is no way out, because its marker would name a hidden object. */
  #checkLimits(): void {
    this.#request.signal?.throwIfAborted();
    if (this.#hidden > maxSkipped) {
      refuse('AccessDenied', 'You may not read the tags of too many objects here. Use a longer prefix.');
    }
    if (this.#stale > maxSkipped) {
      refuse('SlowDown', 'Outdated entries are being removed from the tag index. Please try again.');
    }
  }

  #rowKey(name: string): Uint8Array {
    return Buffer.concat([this.#base, Buffer.from(name, 'utf8')]);
  }

  #nameOf(rowKey: Uint8Array): string {
    return Buffer.from(rowKey.subarray(this.#base.length)).toString('utf8');
  }
}

function byName(a: Hit, b: Hit): number {
  return Buffer.compare(Buffer.from(a.name), Buffer.from(b.name));
}

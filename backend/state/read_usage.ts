import type { GlobalState } from './global_state.ts';
import { scanPages, type Row } from './state_rows.ts';
import {
  bucketIdOfUsage,
  decodeUsage,
  kindOfUsage,
  noUsage,
  totalKey,
  usagePrefix,
  type BucketUsage,
} from './usage_rows.ts';

const rowsPerPage = 10_000;
const maxReads = 4;

/** Returns the current usage of one bucket. */
export async function readUsage(
  state: GlobalState,
  bucket: { readonly id: Uint8Array; readonly name: string },
): Promise<BucketUsage> {
  for (let read = 1; ; read++) {
    let usage: BucketUsage = { ...noUsage, bucket: bucket.name };
    const totals = new Map<string, Uint8Array>();
    let pages = 0;
    for await (const page of scanPages(state, {
      table: 'state',
      prefix: usagePrefix(bucket.id),
      limit: rowsPerPage,
    })) {
      pages += 1;
      for (const row of page.items) {
        const kind = kindOfUsage(row.key);
        if (kind === 'total' || kind === 'parts total') totals.set(kind, row.value);
        if (kind !== 'gate') usage = withRow(usage, row);
      }
    }
    // Each page is a consistent snapshot. With several pages, changes may have been added to a total after it was
    // read. They are then missing in the sum, so everything is read again, at most `maxReads` times in all.
    if (pages === 1 || read >= maxReads) return usage;
    if (
      (await hasValue(state, totalKey(bucket.id), totals.get('total'))) &&
      (await hasValue(state, totalKey(bucket.id, 'parts'), totals.get('parts total')))
    )
      return usage;
  }
}

async function hasValue(state: GlobalState, key: Uint8Array, read: Uint8Array | undefined): Promise<boolean> {
  const now = await state.get('state', key);
  return read === undefined ? now === undefined : now !== undefined && Buffer.compare(read, now) === 0;
}

/** Adds a total or a delta. */
function withRow(before: BucketUsage | undefined, { key, value }: Row): BucketUsage {
  const { bucket, bytes, versions } = decodeUsage(value);
  const sum = before ?? { bucket, ...noUsage };
  return kindOfUsage(key).startsWith('parts')
    ? { ...sum, uploadBytes: sum.uploadBytes + bytes, uploadParts: sum.uploadParts + versions }
    : { ...sum, bytes: sum.bytes + bytes, versions: sum.versions + versions };
}

/** Returns the approximate usage of the buckets whose rows are within the first `maxRows` rows. */
export async function readUsages(
  state: GlobalState,
  options: { readonly maxRows: number },
): Promise<BucketUsage[]> {
  const usages = new Map<string, BucketUsage>();
  let rows = 0;
  const request = { table: 'state', prefix: usagePrefix(), limit: rowsPerPage } as const;
  for await (const page of scanPages(state, request, { consistency: 'stale' })) {
    for (const { key, value } of page.items) {
      if (kindOfUsage(key) === 'gate') continue;
      const id = Buffer.from(bucketIdOfUsage(key)).toString('hex');
      usages.set(id, withRow(usages.get(id), { key, value }));
    }
    rows += page.items.length;
    if (rows >= options.maxRows) break;
  }
  return [...usages.values()];
}

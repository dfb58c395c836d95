/** Marks make the writers of all gateways tell a feed of their changes. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { maxRowLocks, type Batch, type Condition, type Operation } from '../../../s3db/database.ts';
import { deleteRow, scanPages, tryBatch } from '../../state/state_rows.ts';
import { changeSettings, type LoadedBucket } from '../bucket_settings.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { bucketUnchanged, findBucket, type ReadRow } from '../read_bucket.ts';
import { decodeBucket, encodeBucket, type BucketRow } from '../rows/bucket_row.ts';
import { bucketKey } from '../rows/row_keys.ts';
import {
  accountMarks,
  accountRows,
  bucketMarks,
  changesOf,
  feedRows,
  feedsOf,
  markRows,
  storeTimeMs,
  tellOfBucket,
} from './rows.ts';

/** Each feed of a bucket costs every change of it one row. */
const maxFeeds = 32;
const bucketsAtOnce = 16;
const nothing = { conditions: [], operations: [], result: undefined };

export function feedExists(feed: string): Condition {
  return { table: 'state', key: feedRows.at(feed).key, exists: true };
}

/** Refuses a mark that nothing would remove, because its feed was ended. */
async function requireFeed(context: EngineContext, feed: string): Promise<Condition> {
  if ((await feedRows.at(feed).read(context.state)) === undefined) refuseEnded();
  return feedExists(feed);
}

export function refuseEnded(): never {
  return refuse('ServiceUnavailable', 'This gateway was out of touch for too long, and has missed changes.');
}

function withFeed(feeds: readonly string[], feed: string): string[] {
  if (feeds.length >= maxFeeds)
    refuse('SlowDown', `At most ${maxFeeds} gateways or their threads can watch one bucket.`);
  return [...feeds, feed];
}

function storeFeeds(bucket: ReadRow<LoadedBucket>, feeds: readonly string[]): Operation[] {
  const { places, operations } = changeSettings(bucket.row, [['watch', settingOf(feeds)]]);
  const value = encodeBucket({ ...bucket.row, settingPlaces: places });
  return [...operations, { type: 'put', table: 'buckets', key: bucket.key, value }];
}

function settingOf(feeds: readonly string[]): string | undefined {
  return feeds.length === 0 ? undefined : feeds.join(',');
}

/**
 * Marks a bucket. Every change requires the bucket's row to be unchanged, so none commits afterwards without its row for
 * the feed.
 * @returns whether the bucket exists
 */
export function markBucket(context: EngineContext, feed: string, name: string): Promise<boolean> {
  return commit(context, async () => {
    const bucket = await findBucket(context, name);
    if (bucket === undefined) return { ...nothing, result: false };
    if (context.protection.plainBuckets.has(name))
      refuse('NotImplemented', `The bucket ${name} serves a directory, whose changes can't be watched.`);
    const feeds = feedsOf(bucket.row);
    if (feeds.includes(feed)) return { ...nothing, result: true };
    return {
      conditions: [bucketUnchanged(bucket), await requireFeed(context, feed)],
      operations: [
        ...storeFeeds(bucket, withFeed(feeds, feed)),
        bucketMarks(feed).at(name).put({ name, account: bucket.row.owner.id }),
      ],
      result: true,
    };
  });
}

/** Marks an account, so that its new buckets are created with a mark, and then the buckets that it has. */
export async function markAccount(context: EngineContext, feed: string, account: string): Promise<void> {
  const row = accountRows.at(account);
  await commit(context, async () => {
    const found = await row.find(context.state);
    const feeds = found?.row.feeds ?? [];
    if (feeds.includes(feed)) return nothing;
    return {
      conditions: [row.unchanged(found), await requireFeed(context, feed)],
      operations: [
        row.put({ feeds: withFeed(feeds, feed) }),
        accountMarks(feed).at(account).put({ name: account, account }),
      ],
      result: undefined,
    };
  });
  const pages = scanPages(context.state, { table: 'buckets', prefix: bucketKey(''), limit: 1000 });
  for await (const { items } of pages) {
    const own = items.map(({ value }) => decodeBucket(value)).filter(({ owner }) => owner.id === account);
    await mapConcurrently(own, bucketsAtOnce, ({ name }) => markBucket(context, feed, name));
  }
}

/**
 * Returns what a new bucket needs for the feeds that watch its account: its setting, and more for its batch.
 * @param round that of `commit`. The first one assumes that nobody watches, which saves a read.
 */
export async function marksOfNewBucket(
  context: EngineContext,
  bucket: BucketRow,
  round: number,
): Promise<Batch & { readonly setting: readonly ['watch', string | undefined] }> {
  const { name, owner } = bucket;
  const row = accountRows.at(owner.id);
  const found = round === 0 ? undefined : await row.find(context.state);
  const feeds = found?.row.feeds ?? [];
  const text = settingOf(feeds);
  const marked = { ...bucket, settings: new Map(text === undefined ? [] : [['watch', text] as const]) };
  return {
    setting: ['watch', text],
    conditions: [row.unchanged(found)],
    operations: [
      ...feeds.map((feed) => bucketMarks(feed).at(name).put({ name, account: owner.id })),
      ...tellOfBucket(context, marked, 'BucketCreated:*'),
    ],
  };
}

/** Removes the marks of a feed, except those that watches of these buckets and accounts need. */
export async function unmark(
  context: EngineContext,
  feed: string,
  kept: { readonly buckets?: ReadonlySet<string>; readonly accounts?: ReadonlySet<string> } = {},
): Promise<void> {
  const { state } = context;
  // Accounts come first, because a marked one can still get marked buckets.
  for await (const { key, row: mark } of accountMarks(feed).scan(state)) {
    if (kept.accounts?.has(mark.account) === true) continue;
    const row = accountRows.at(mark.account);
    await commit(context, async () => {
      const found = await row.find(state);
      const feeds = found?.row.feeds.filter((other) => other !== feed) ?? [];
      const operations = [deleteRow(key), feeds.length === 0 ? row.delete() : row.put({ feeds })];
      return { conditions: [row.unchanged(found)], operations, freesSpace: true, result: undefined };
    });
  }
  for await (const { items } of scanPages(state, {
    table: 'state',
    prefix: bucketMarks(feed).key,
    limit: 1000,
  })) {
    const marks = items
      .map(({ value }) => markRows.decode(value))
      .filter(({ name, account }) => !(kept.buckets?.has(name) === true || kept.accounts?.has(account)));
    await mapConcurrently(marks, bucketsAtOnce, ({ name }) => unmarkBucket(context, feed, { name, kept }));
  }
}

function unmarkBucket(
  context: EngineContext,
  feed: string,
  { name, kept }: { readonly name: string; readonly kept: { readonly accounts?: ReadonlySet<string> } },
): Promise<void> {
  return commit(context, async () => {
    const bucket = await findBucket(context, name);
    const removal = bucketMarks(feed).at(name).delete();
    const frees = { freesSpace: true, result: undefined };
    if (bucket === undefined) {
      const absent = { table: 'buckets', key: bucketKey(name), exists: false };
      return { conditions: [absent], operations: [removal], ...frees };
    }
    // A watched account may have taken the name since the mark was read.
    if (kept.accounts?.has(bucket.row.owner.id) === true) return nothing;
    const others = feedsOf(bucket.row).filter((other) => other !== feed);
    return {
      conditions: [bucketUnchanged(bucket)],
      operations: [...storeFeeds(bucket, others), removal],
      ...frees,
    };
  });
}

/** Removes the marks and the changes of a feed whose own row is gone. */
export async function clearFeed(context: EngineContext, feed: string): Promise<void> {
  await unmark(context, feed);
  const { state } = context;
  const pages = scanPages(state, { table: 'state', prefix: changesOf(feed).key, limit: maxRowLocks });
  for await (const { items } of pages) {
    if (items.length > 0)
      await state.batch({ conditions: [], operations: items.map(({ key }) => deleteRow(key)) });
  }
}

/** Ends the feeds that their gateways no longer renew, and clears all that have ended. */
export async function sweepFeeds(context: EngineContext): Promise<void> {
  const { state } = context;
  for await (const found of feedRows.scan(state)) {
    if (found.row.untilMs > storeTimeMs(context)) continue;
    const row = feedRows.withKey(found.key);
    await tryBatch(state, { conditions: [row.unchanged(found)], operations: [row.delete()] });
  }
  const delimiter = Buffer.from('/');
  const { prefixes } = await state.scan({ table: 'state', prefix: markRows.key, delimiter, limit: 10_000 });
  for (const prefix of prefixes) {
    const feed = Buffer.from(prefix.subarray(markRows.key.length, -1)).toString();
    if ((await feedRows.at(feed).read(state)) === undefined) await clearFeed(context, feed);
  }
}

/** Finds out whether a site has all that can be sent to it, although some versions or changes can't. */
import { identityRow } from '../../backend/engine/rows/replication_rows.ts';
import { PROBE_HEADER, probeAnswer } from '../../backend/replication/protocol.ts';
import { isAbsent, mergedFacts, valuesOf, type Entry } from './entries.ts';
import { digestIfAny } from './ledger.ts';
import { digestOf, hasOlderVersions, type Meeting, type OwnSite } from './own_site.ts';
import { readProgress } from './progress.ts';
import { maxLeftOut, type AnswerOf, type OtherSite, type Report } from './protocol.ts';
import { subjectNames, type SubjectName } from './subject.ts';

/** The reports of both sites without the versions that were refused, and without the buckets that only one site has. */
export interface Sendable extends Pick<Meeting, 'ours' | 'theirs'> {
  /** Whether each site has all of that from before the present order, and each user and setting that it can take. */
  readonly hasArrived: Readonly<Record<'here' | 'there', boolean>>;
}

/** A bucket whose entries differ. */
interface Difference {
  readonly owner: string;
  readonly bucket: string;
  /** Absent if both sites have it, or neither. */
  readonly onlyAt: 'here' | 'there' | undefined;
  /** Whether the site that lacks it has deleted this very bucket. */
  readonly isDeleted: boolean;
}

type Id = readonly [bucket: string, id: string | undefined];

/** @throws RemoteError */
export async function askForSendable(
  site: OwnSite,
  meeting: Meeting,
  signal: AbortSignal,
): Promise<Sendable> {
  const { pair } = meeting;
  const other = site.other(pair, signal);
  const isEqual = meeting.ours.buckets.root === meeting.theirs.buckets.root;
  const differences = isEqual ? [] : await findDifferences(site, other);
  const single = (differences ?? []).filter(({ onlyAt }) => onlyAt !== undefined);
  const sendableWithout = single.map(({ bucket }) => bucket);
  const answer = await other.call('hello', { orderId: pair.order.id, wantsQueue: true, sendableWithout });
  const theirs =
    answer.tried === undefined
      ? await narrowOlder(site, { ...meeting, theirs: answer }, { single, signal })
      : answer;
  const ours = await site.report(pair, { withQueue: true, sendableWithout });
  const isStill =
    ours.buckets.root === meeting.ours.buckets.root && theirs.buckets.root === meeting.theirs.buckets.root;
  const hasProblem = ours.problems.length + theirs.problems.length > 0;
  const hasArrived = (receiver: Report, sender: Report): boolean => {
    const isSettled = (subject: SubjectName): boolean => {
      const [own, sent] = [receiver[subject], sender[subject]];
      if (!own.isCurrent || !sent.isCurrent) return false;
      if (own.root === sent.root) return true;
      if (!hasProblem) return false;
      if (receiver.tried?.[subject] === `${own.root} ${sent.root}`) return true;
      // An earlier release doesn't say what it has tried.
      return subject === 'buckets' && differences?.every(({ isDeleted }) => isDeleted) === true;
    };
    return isStill && hasOlderVersions(receiver, sender) && subjectNames.every(isSettled);
  };
  return { ours, theirs, hasArrived: { here: hasArrived(ours, theirs), there: hasArrived(theirs, ours) } };
}

/** Returns undefined if there are too many. */
async function findDifferences(site: OwnSite, other: OtherSite): Promise<Difference[] | undefined> {
  const subject = 'buckets';
  const { entries } = await site.shared.buckets.ledger.read();
  const differing = new Set(entries.keys());
  let after: string | undefined;
  do {
    const page: AnswerOf<'index'> = await other.call('index', { subject, after });
    for (const [name, digest] of page.digests) {
      if (digest === digestIfAny(name, entries.get(name)?.entry ?? {})) differing.delete(name);
      else differing.add(name);
    }
    after = page.next;
  } while (after !== undefined && differing.size <= entries.size + maxLeftOut);
  if (differing.size > maxLeftOut) return undefined;
  const [names, differences] = [[...differing], [] as Difference[]];
  while (names.length > 0) {
    for (const theirs of (await other.call('entries', { subject, names })).entries) {
      const name = names.shift() ?? '';
      const ours = entries.get(name)?.entry ?? {};
      if (!isAbsent(ours) || !isAbsent(theirs)) differences.push(differenceOf(name, { ours, theirs }));
    }
  }
  return differences;
}

function differenceOf(name: string, { ours, theirs }: Record<'ours' | 'theirs', Entry>): Difference {
  const slash = name.lastIndexOf('/');
  const [isHere, isThere] = [ours, theirs].map((entry) => 'owner' in valuesOf(entry));
  const onlyAt = isHere === isThere ? undefined : isHere === true ? 'here' : 'there';
  // Of concurrent changes, the bucket stays.
  const merged = { ...ours, ...mergedFacts(ours, theirs, ({ earlier, later }) => earlier ?? later) };
  const isDeleted = onlyAt !== undefined && !('owner' in valuesOf(merged));
  return { owner: name.slice(0, slash), bucket: name.slice(slash + 1), onlyAt, isDeleted };
}

/** A release before 0.20 reports only totals. Returns what they prove about the versions that can be sent. */
async function narrowOlder(
  { engine, buckets }: OwnSite,
  { pair, theirs }: Meeting,
  { single, signal }: { readonly single: readonly Difference[]; readonly signal: AbortSignal },
): Promise<Report> {
  const { remote } = pair;
  const { deletedIds = [] } = await readProgress(engine.state, pair);
  const own: Record<'common' | 'more', Id[]> = { common: [], more: [] };
  const their: typeof own = { common: [], more: [] };
  for (const row of await buckets.ids()) {
    const { name: bucket } = row;
    if (single.some((one) => one.bucket === bucket)) continue;
    const identity = await identityRow({ bucket, remote, destination: bucket }).read(engine.state);
    own.common.push([bucket, probeAnswer(row)]);
    their.common.push([bucket, identity?.bucketId]);
  }
  for (const { bucket, owner } of single.filter(({ onlyAt }) => onlyAt === 'there')) {
    const kept = await engine.remotes.bucket({ remote, bucket }, { isUrgent: true, owner });
    const probe = { query: { versioning: '' }, headers: { [PROBE_HEADER]: '1' }, signal };
    own.more.push(deletedIds.findLast(([name]) => name === bucket) ?? [bucket, undefined]);
    their.more.push([bucket, (await kept.send({ method: 'GET', ...probe })).headers[PROBE_HEADER]]);
  }
  // If its digest is that of all the buckets, it vouches for the common ones.
  const narrowed = (digest: string, { common, more }: typeof own): string =>
    digest === digestOf([...common, ...more].sort(([a], [b]) => (a < b ? -1 : 1)))
      ? digestOf(common)
      : 'other';
  const { queue, followsOrder } = theirs;
  return {
    ...theirs,
    bucketIds: narrowed(theirs.bucketIds, their),
    queue: queue && {
      ...queue,
      destinationIds: narrowed(queue.destinationIds, own),
      isOlderSent: queue.isOlderSent || (followsOrder && queue.versions <= queue.failed),
      // The oldest version may be one that was refused.
      oldestAgeMs: queue.failed > 0 ? 0 : queue.oldestAgeMs,
    },
  };
}

/** What the sites agree on, and tell the operator, about the old versions that pairing makes buckets keep. */
import { hash } from 'node:crypto';
import type { Bucket } from '../../backend/backend.ts';
import { updateBucketSettings } from '../../backend/engine/buckets/update_bucket_settings.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import type { BucketRow } from '../../backend/engine/rows/bucket_row.ts';
import { BackendError } from '../../backend/errors.ts';
import { hasIdleExpiry } from '../../backend/lifecycle/idle_expiry.ts';
import { pairRuleDays } from '../../backend/lifecycle/pair_rule.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { isPaired } from '../../backend/replication_configuration.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { counted } from '../../base/text/counted.ts';
import { ControlRefusedError } from '../refused_error.ts';
import type { AnswerOf, BodyOf, OtherSite } from './protocol.ts';

const namesPerCall = 1000;
const bucketsAtOnce = 8;
const maxNamed = 50;
const addRule = 'add a lifecycle rule with NoncurrentVersionExpiration';
const setFlag = "run 's3d admin site pair' again with -expire-versions, such as 7d";

/** The parts of a site that are needed here. */
interface Site {
  readonly engine: EngineContext;
  readonly buckets: { ids(): Promise<BucketRow[]> };
}

interface Note {
  readonly problem: string;
  readonly remedy: string;
}

/** Returns a digest of the buckets that only the pair has versioned. It is empty without any, as at an earlier release. */
export function versionedByPairDigest(buckets: readonly BucketRow[]): string {
  const names = namesVersionedByPair(buckets);
  return names.length === 0 ? '' : hash('sha256', JSON.stringify(names), 'base64url');
}

function namesVersionedByPair(buckets: readonly BucketRow[]): string[] {
  return buckets.filter(({ isVersionedByPair }) => isVersionedByPair === true).map(({ name }) => name);
}

/** Answers the call `versioning`. */
export async function ownersVersioning(
  { buckets }: Site,
  asked: BodyOf<'versioning'>,
): Promise<AnswerOf<'versioning'>> {
  const names = new Set(asked.buckets);
  const found = (await buckets.ids()).filter((row) => names.has(row.name) && !canExpireByPair(row));
  return { ofOwners: found.map(({ name }) => name) };
}

function canExpireByPair({ isVersionedByPair, settingPlaces }: BucketRow): boolean {
  return isVersionedByPair === true || !settingPlaces.has('versioning');
}

/** Makes a bucket's versioning its owner's here if it is so at the other site. Nothing ever turns that back. */
export async function followOwnersVersioning({ engine, buckets }: Site, other: OtherSite): Promise<void> {
  const names = namesVersionedByPair(await buckets.ids());
  while (names.length > 0) {
    const asked = names.splice(0, namesPerCall);
    // An earlier release doesn't record what an owner asks for, so each one may have asked.
    const { ofOwners = asked } = (await unlessOlder(other.call('versioning', { buckets: asked }))) ?? {};
    for (const bucket of ofOwners) {
      await updateBucketSettings(engine, {
        bucket,
        authorize: () => undefined,
        change: (found) => (found.isVersionedByPair === true ? { versioning: 'Enabled' } : {}),
      }).catch((error: unknown) => {
        if (!(error instanceof BackendError) || error.code !== 'NoSuchBucket') throw error;
      });
    }
  }
}

/** Answers the call `expiry`: which buckets of this site would free nothing in a pair, without the pair's rule. */
export async function reviewExpiry(site: Site, { isWanted }: BodyOf<'expiry'>): Promise<AnswerOf<'expiry'>> {
  // A process of an earlier release would drop the age from the pair's row.
  if (isWanted) await site.engine.requireFormat(13);
  const idle = (await bucketsWithRules(site)).filter((bucket) => hasIdleExpiry(bucket, false));
  return {
    buckets: idle.map((bucket) => ({
      name: bucket.name,
      isCovered: canExpireByPair(bucket) && !hasIdleExpiry(bucket, true),
    })),
  };
}

/**
 * Checks before a pairing that both sites can let old versions expire, and returns the notes for the operator.
 * @param options.days the age for old versions, if there is one
 */
export async function prepareExpiry(
  site: Site,
  {
    other,
    name,
    days,
  }: { readonly other: OtherSite; readonly name: string; readonly days?: number | undefined },
): Promise<string[]> {
  const question = { isWanted: days !== undefined };
  const ours = await reviewExpiry(site, question);
  const theirs = await unlessOlder(other.call('expiry', question));
  if (theirs === undefined && question.isWanted)
    throw new ControlRefusedError(
      'PairingRefused',
      `old versions can expire only if both sites have release 0.20; upgrade ${name}, or use -expire-versions off`,
    );
  const all = [...ours.buckets, ...(theirs?.buckets ?? [])];
  const left = new Set(all.filter((one) => !one.isCovered || theirs === undefined).map((one) => one.name));
  const covered = new Set(all.map((one) => one.name)).difference(left);
  const notes = notesOn({ covered: days === undefined ? [...covered] : [], left: [...left] });
  return [
    ...notes.map(({ problem, remedy }) => `${problem}; ${remedy}`),
    ...(days !== undefined && covered.size > 0
      ? [`expired objects of ${listed([...covered])} now take space for ${counted(days, 'more day')}`]
      : []),
    ...(days === undefined ? [] : await exemptionNotes(site)),
    ...(theirs === undefined
      ? [
          `${name} has an earlier release; once its buckets have arrived, 's3d admin health' names those whose expiry frees nothing`,
        ]
      : []),
  ];
}

/** A pair of an earlier release has no record of who turned versioning on, so the flag may do less than its operator expects. */
async function exemptionNotes({ buckets }: Site): Promise<string[]> {
  const exempt = (await buckets.ids()).filter(
    (row) => row.settingPlaces.has('site') && !canExpireByPair(row),
  );
  if (exempt.length === 0) return [];
  const names = listed(exempt.map(({ name }) => name));
  return [
    `-expire-versions doesn't apply to ${names}, where the owner or a release before 0.20 has turned versioning on`,
  ];
}

/** Returns what `health` notes about buckets whose expiry frees nothing, also without a pair. */
export async function expiryNotes(site: Site): Promise<Note[]> {
  const idle = (await bucketsWithRules(site)).filter(
    (bucket) =>
      bucket.settings.get('versioning') === 'Enabled' &&
      hasIdleExpiry(bucket, pairRuleDays(bucket) !== undefined),
  );
  const isCovered = (bucket: Bucket): boolean =>
    isPaired(bucket) && bucket.isVersionedByPair === true && !hasIdleExpiry(bucket, true);
  return notesOn({
    covered: idle.filter(isCovered).map(({ name }) => name),
    left: idle.filter((bucket) => !isCovered(bucket)).map(({ name }) => name),
  });
}

/** @param names `covered` are the buckets that the pair's rule would help */
function notesOn(names: Readonly<Record<'covered' | 'left', readonly string[]>>): Note[] {
  const note = (
    buckets: readonly string[],
    { keeper, remedy }: Record<'keeper' | 'remedy', string>,
  ): Note[] =>
    buckets.length === 0
      ? []
      : [
          {
            problem: `expiry frees nothing in ${listed(buckets)}, because ${keeper} keeps the expired objects`,
            remedy,
          },
        ];
  return [
    ...note(names.covered, { keeper: "the pair's versioning", remedy: `${setFlag}, or ${addRule}` }),
    ...note(names.left, { keeper: 'versioning', remedy: addRule }),
  ];
}

function listed(buckets: readonly string[]): string {
  const names = buckets.toSorted();
  const more = names.splice(maxNamed).length;
  return `${names.length === 1 ? 'bucket' : 'buckets'} ${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

async function bucketsWithRules({ engine, buckets }: Site): Promise<(BucketRow & Bucket)[]> {
  const rows = (await buckets.ids()).filter(({ settingPlaces }) => settingPlaces.has('lifecycle'));
  const found = await mapConcurrently(rows, bucketsAtOnce, ({ name }) => findBucket(engine, name));
  return found.flatMap((bucket) => bucket?.row ?? []);
}

/** Resolves with undefined if the other site has a release without this call. All since 0.16 say so in these words. */
function unlessOlder<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => {
    if (error instanceof RemoteError && error.message.includes('it has an older release')) return undefined;
    throw error;
  });
}

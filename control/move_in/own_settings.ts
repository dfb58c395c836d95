/** Compares the settings of a bucket that exists here with the source's, so that a start opens nothing silently. */
import { listOf, shownPolicy, statementsOf } from '../../auth/policy/anonymous_only.ts';
import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import type { StartPlan } from '../../backend/migration/start_plan.ts';
import { optionalSettings } from './shapes.ts';

interface Source {
  readonly settings: Bucket['settings'];
  readonly without: readonly BucketSetting[];
}

interface Review {
  readonly notes: string[];
  readonly obstacles: string[];
}

export function reviewOwnSettings(plan: StartPlan, { settings: theirs, without }: Source): Review {
  const review: Review = { notes: [], obstacles: [] };
  if (plan.bucket === undefined) return review;
  const { settings: own, hasForeignIds } = plan.bucket.row;
  const startsAgain = hasForeignIds === true && !plan.isContinued;
  for (const [name, text] of own) {
    if (name === 'lifecycle' || name === 'no-mfa-delete' || isSame(name, text, theirs.get(name))) continue;
    const isReplaced = plan.settings.has(name);
    // Replacing any of these settings can grant access. A policy can also grant access if it is kept.
    const mayOpen = optionalSettings.some((one) => one === name) && (isReplaced || name === 'policy');
    if (startsAgain && mayOpen && !without.includes(name)) {
      review.obstacles.push(
        `${name}: the bucket has this setting here, and the source gives ${isReplaced ? 'another' : 'none'}; ` +
          `delete it here to follow the source, or start with -without ${name} to keep it`,
      );
    } else {
      const fate = isReplaced ? "is replaced by the source's" : "stays, and may differ from the source's";
      review.notes.push(`${name}: the bucket's own setting ${fate}`);
    }
  }
  const policy = plan.settings.get('policy');
  // An Allow is only carried over if it is for everybody.
  const opens = policy !== undefined && statementsOf(policy).some(({ Effect }) => Effect === 'Allow');
  if (opens && !isSame('policy', policy, own.get('policy')))
    review.notes.push(
      "policy: the bucket gets the source's, which allows access without a key; if you had closed that here, close it again",
    );
  return review;
}

function isSame(name: BucketSetting, text: string, other: string | undefined): boolean {
  if (name !== 'policy' || other === undefined) return text === other;
  return comparablePolicy(text) === comparablePolicy(other);
}

/** MinIO lists names in any order, and releases differ in which statements they join. */
function comparablePolicy(text: string): string {
  const alike = Map.groupBy(statementsOf(shownPolicy(text)), ({ Sid: _sid, Resource: _resource, ...rest }) =>
    unordered(rest),
  );
  // The version decides whether variables are replaced.
  const { Version = '' } = JSON.parse(text) as { Version?: string };
  return (
    Version +
    unordered(
      [...alike].map(([rest, group]) => ({
        rest,
        resources: group.flatMap(({ Resource }) => listOf(Resource)),
      })),
    )
  );
}

/** Returns the same text for each order of fields and items, and for a value and a list of that value. */
function unordered(json: unknown): string {
  if (typeof json !== 'object' || json === null) return JSON.stringify(json);
  if (Array.isArray(json)) return [...new Set(json.map(unordered))].sort().join();
  const fields = Object.entries(json).map(([name, value]) => `${JSON.stringify(name)}:[${unordered(value)}]`);
  return `{${fields.sort().join()}}`;
}

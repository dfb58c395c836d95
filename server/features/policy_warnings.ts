import type { PolicySurvey, Survey } from '../../admin/access/policy_survey.ts';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import { findMisedited } from '../../auth/policy/anonymous_only.ts';
import type { SignInFacts } from '../../auth/policy/warnings.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Config } from '../config/config.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading } from './feature.ts';

/** Only a process of an earlier release accepts such a policy, so new ones are rare. */
const searchMs = 3_600_000;
const recheckMs = 1000;
const bucketsAtOnce = 8;

/** The larger the store, the longer a survey is reused: ten seconds for 5,000 policies. */
const surveyReading = { keepMs: ({ reads }: Survey): number => Math.min(2 * reads, 60_000), waitMs: 3000 };
const maxNamed = 3;
const proxyNote =
  'a policy tests aws:SourceIp, so a request must be allowed for both its peer and its forwarded addresses; if clients come through a proxy, list it in [proxy] trusted';

export function signInFacts(settings: { readonly current: Config; readonly dialect: Dialect }): SignInFacts {
  const { oidc, ldap, proxy } = settings.current;
  return {
    dialect: settings.dialect,
    trustsProxies: proxy.trusted.length > 0,
    ...(ldap?.minio === true && { hasMinioDirectory: true }),
    providers: [...oidc.map(({ name }) => name), ...(ldap === undefined ? [] : ['ldap'])],
    claims: oidc
      .flatMap((table) => ['sub', 'iss', 'aud', ...table.context_claims])
      .map((claim) => claim.toLowerCase()),
  };
}

/** Returns the function that names the policies with parts that never apply. Any tenant can store one, so these are only notes. */
export function idlePolicyLines(survey: PolicySurvey): NonNullable<ClusterView['policies']> {
  const read = sharedReading(() => survey.run(), surveyReading);
  const line = ({ count, listed }: Survey['open'], problem: string): string[] => {
    const names = listed
      .slice(0, maxNamed)
      .map(({ source }) => source)
      .join(', ');
    const more = count > maxNamed ? ` and ${count - maxNamed} more` : '';
    return count === 0 ? [] : [`${problem} in ${names}${more}; see 's3d admin access check'`];
  };
  return async () => {
    const found = await read();
    if (found === undefined)
      return ["the policies are not checked yet; ask again, or run 's3d admin access check'"];
    return [
      ...line(found.open, 'access may be wider than meant, because a restriction never applies'),
      ...line(found.harmless, 'a part has no effect, which opens no access but may deny too much,'),
      ...(found.needsProxy === true ? [proxyNote] : []),
    ];
  };
}

const misedited = {
  problem: "a migrated bucket's policy was edited wrongly",
  remedy: "run 's3d admin access check -mend'",
};
const unchecked = {
  problem: 'the policies of migrated buckets are not checked yet',
  remedy: 'ask again in a moment',
};

/** Returns the function that notes moved policies that mc has edited wrongly. Without any, it reads once an hour. */
export function movedPolicyNotes(context: EngineContext): () => Promise<Suggestion[]> {
  let suspects = new Set<string>();
  let searchedMs = -Infinity;
  let known: Suggestion[] = [unchecked];
  const update = async (): Promise<void> => {
    if (context.monotonicMs() - searchedMs >= searchMs) {
      suspects = await search(context);
      searchedMs = context.monotonicMs();
    }
    for (const bucket of suspects) {
      if (await isMisedited(context, bucket)) break;
      suspects.delete(bucket);
    }
    known = suspects.size === 0 ? [] : [misedited];
  };
  const read = sharedReading(update, { ...healthReading, keepMs: () => recheckMs });
  // The last result holds during a long search. Other checks tell if the metadata can't be read.
  return () => read().then(() => known);
}

async function search(context: EngineContext): Promise<Set<string>> {
  const found = new Set<string>();
  const scan = { table: 'buckets', prefix: new Uint8Array(), limit: 1000 } as const;
  for await (const { items } of scanPages(context.state, scan)) {
    // A cancelled migration leaves its policy and this mark, but no row of its own.
    const moved = items
      .map(({ value }) => decodeBucket(value))
      .filter((row) => row.hasForeignIds === true && row.settingPlaces.has('policy'));
    await mapConcurrently(moved, bucketsAtOnce, async ({ name }) => {
      if (await isMisedited(context, name)) found.add(name);
    });
  }
  return found;
}

async function isMisedited(context: EngineContext, bucket: string): Promise<boolean> {
  const policy = (await findBucket(context, bucket))?.row.settings.get('policy');
  return policy !== undefined && findMisedited(policy).misedited.length > 0;
}

/** Finds the prefixes that are open to a caller. Its policies only suggest them; S3's own evaluator confirms each. */
import type { Credential } from '../../auth/credentials.ts';
import { compiledDocument } from '../../auth/policy/compiled.ts';
import type { Policy } from '../../auth/policy/document.ts';
import { matchOf } from '../../auth/policy/evaluate.ts';
import { credentialValues } from '../../auth/policy/condition_keys.ts';
import { principalOf } from '../../auth/policy/identity.ts';
import { s3Arn } from '../../auth/policy/own_rights.ts';
import { literalParts } from '../../auth/policy/pattern.ts';
import type { Bucket } from '../../backend/backend.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { BucketPlace } from './buckets_api.ts';
import { bucketPolicies, type CallerRights } from './caller_rights.ts';

/** Prefixes that are tried in one bucket. */
const maxCandidates = 100;
const placeRights = ['list', 'read', 'write', 'delete'] as const;
const maxKeyLength = 1024;
/** Stands for any name below a prefix, so no policy should name it. */
const anyName = '~any~';

/** A prefix that a statement names, for the buckets whose ARN with a final slash begins with `start`. */
interface Candidate {
  readonly start: string;
  readonly prefix: string;
}

export class PlaceFinder {
  readonly #credential: Credential;
  readonly #own: readonly Candidate[];

  constructor(credential: Credential, dialect?: Dialect) {
    const { policies = [], limits = [] } = credential;
    this.#credential = credential;
    this.#own = [...policies, ...limits.flatMap((limit) => limit.policies)].flatMap(({ rights }) =>
      typeof rights === 'string'
        ? candidatesOf(compiledDocument(rights, 'identity', dialect), credential)
        : [],
    );
  }

  /**
   * Returns the places in the order of their prefixes. One that allows no more than a place above it is left out.
   * @throws StepsExceededError
   */
  find(bucket: Bucket, rights: CallerRights): BucketPlace[] {
    const places: BucketPlace[] = [];
    for (const prefix of this.#prefixes(bucket)) {
      const above = places.filter((place) => prefix.startsWith(place.prefix));
      if (above.some((other) => placeRights.every((right) => other[right]))) continue;
      const place = placeAt(prefix, { bucket, rights });
      const isNew = (right: (typeof placeRights)[number]): boolean =>
        place[right] && !above.some((other) => other[right]);
      // The right to delete alone opens no place, because nothing in it could be seen.
      if (placeRights.some((right) => isNew(right) && (right !== 'delete' || above.length > 0)))
        places.push(place);
    }
    return places;
  }

  #prefixes({ name, settings }: Bucket): string[] {
    const text = settings.get('policy');
    const ofBucket = text === undefined ? [] : candidatesOf(bucketPolicies.of(text, name), this.#credential);
    const arn = `${s3Arn(name)}/`;
    const prefixes = [...this.#own, ...ofBucket]
      .filter(({ start }) => arn.startsWith(start))
      .map(({ prefix }) => prefix);
    return [...new Set(['', ...prefixes])].slice(0, maxCandidates + 1).sort();
  }
}

/** @throws StepsExceededError */
export function placeAt(
  prefix: string,
  { bucket, rights }: { readonly bucket: Bucket; readonly rights: CallerRights },
): BucketPlace {
  const key = prefix + anyName;
  return {
    prefix,
    // Policies for home folders also open the levels on the way there, but nothing else below these.
    list: rights.mayListFolder(bucket, prefix) && rights.mayListFolder(bucket, `${key}/`),
    read: rights.allows('s3:GetObject', bucket, { key }),
    write: rights.allows('s3:PutObject', bucket, { key, isNew: true }),
    delete: ['s3:DeleteObject', 's3:DeleteObjectVersion'].some((action) =>
      rights.allows(action, bucket, { key }),
    ),
  };
}

/** A `Deny` counts too, because with `NotResource` or `StringNotLike` it names the prefixes that stay open. */
function candidatesOf({ statements, variables }: Policy, credential: Credential): Candidate[] {
  const values = credentialValues(credential);
  const principal = principalOf(credential);
  const partsOf = (pattern: string): string[] =>
    literalParts(pattern, { variables, resolve: (name) => values(name)?.[0] });
  // In `home/${aws:username}*`, the folder of that name is meant.
  const prefixOf = (pattern: string, start: string): string =>
    pattern.endsWith('}*') && start !== '' && !start.endsWith('/') ? `${start}/` : start;

  return statements
    .filter((statement) => matchOf(statement, principal) !== 'none')
    .flatMap(({ resourcePatterns, conditions }) => {
      const resources = resourcePatterns.map((pattern) => {
        const parts = partsOf(pattern);
        const [first = ''] = parts;
        const withKey = parts.find((part) => part.includes('/')) ?? '';
        const start = parts.length === 1 || first.includes('/') ? `${first.split('/', 1).join()}/` : first;
        return { start, prefix: prefixOf(pattern, withKey.slice(withKey.indexOf('/') + 1)) };
      });
      const starts = new Set(resources.map(({ start }) => start));
      const start = starts.size === 1 ? [...starts].join() : '';
      const listed = conditions
        .filter(({ key, operator }) => key === 's3:prefix' && operator.startsWith('String'))
        .flatMap((condition) => condition.values)
        .map((pattern) => ({ start, prefix: prefixOf(pattern, partsOf(pattern)[0] ?? '') }));
      return [...listed, ...resources];
    })
    .filter(({ prefix }) => prefix !== '' && prefix.length < maxKeyLength);
}

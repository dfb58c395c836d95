import { BoundedCache } from '../../base/bounded_cache.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { PolicyError } from '../errors.ts';
import { parsePolicy, type Policy, type Statement } from './document.ts';
import { policyInForce } from './minio/meaning.ts';

const mebibyte = 1024 ** 2;

/**
 * Returns a cache of compiled policies by their text. It counts memory, because a policy takes from one kilobyte to
 * megabytes, and anybody with a key can bring new session policies.
 */
export function policyCache(limitBytes: number): BoundedCache<Policy> {
  // Each pattern becomes a function, and commas separate the patterns. A translation has more than its text.
  return new BoundedCache(
    limitBytes,
    ({ statements }, text) =>
      1024 +
      6 * text.length +
      250 *
        Math.max(
          text.split(',').length,
          statements.reduce((sum, one) => sum + patternCount(one), 0),
        ),
  );
}

function patternCount({ namedActions, resources, conditions }: Statement): number {
  return conditions.reduce(
    (sum, { values }) => sum + values.length,
    2 + namedActions.length + resources.length,
  );
}

/** The result of a pure function, so all callers of a thread can share it. */
const compiled = {
  identity: policyCache(256 * mebibyte),
  asMinio: policyCache(256 * mebibyte),
  trust: policyCache(32 * mebibyte),
};

const denyAll = JSON.stringify({
  Statement: { Sid: 'InvalidDocument', Effect: 'Deny', Action: '*', Resource: '*' },
});

/**
 * Returns a stored document in its compiled form. One that this version can't read denies everything, because a later
 * version may have accepted a `Deny` in it.
 * @param dialect needed only for questions about actions of S3
 */
export function compiledDocument(text: string, kind: 'identity' | 'trust', dialect?: Dialect): Policy {
  const table = compiled[kind === 'identity' && dialect?.policyMeaning === true ? 'asMinio' : kind];
  let policy = table.get(text);
  if (policy !== undefined) return policy;
  try {
    policy = kind === 'trust' ? parsePolicy(text, kind) : policyInForce(text, { rules: kind, dialect });
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    policy = parsePolicy(denyAll, 'identity');
  }
  table.set(text, policy);
  return policy;
}

import { BoundedCache } from '../../base/bounded_cache.ts';
import { PolicyError } from '../errors.ts';
import { parsePolicy, type Policy } from './document.ts';

const mebibyte = 1024 ** 2;

/**
 * Returns a cache of compiled policies by their text. It counts memory, because a policy takes from one kilobyte to
 * megabytes, and anybody with a key can bring new session policies.
 */
export function policyCache(limitBytes: number): BoundedCache<Policy> {
  // Each pattern becomes a function, and commas separate the patterns.
  return new BoundedCache(limitBytes, (_, text) => 1024 + 6 * text.length + 250 * text.split(',').length);
}

/** The result of a pure function, so all callers of a thread can share it. */
const compiled = { identity: policyCache(256 * mebibyte), trust: policyCache(32 * mebibyte) };

const denyAll = JSON.stringify({
  Statement: { Sid: 'InvalidDocument', Effect: 'Deny', Action: '*', Resource: '*' },
});

/**
 * Returns a stored document in its compiled form. One that this version can't read denies everything, because a later
 * version may have accepted a `Deny` in it.
 */
export function compiledDocument(text: string, kind: 'identity' | 'trust'): Policy {
  const table = compiled[kind];
  let policy = table.get(text);
  if (policy !== undefined) return policy;
  try {
    policy = parsePolicy(text, kind);
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    policy = parsePolicy(denyAll, 'identity');
  }
  table.set(text, policy);
  return policy;
}

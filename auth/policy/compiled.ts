import { makeRoom } from '../../base/make_room.ts';
import { PolicyError } from '../errors.ts';
import { parsePolicy, type Policy } from './document.ts';

const maxPolicies = 2048;

/** The result of a pure function, so all callers of a thread can share it. */
const compiled = { identity: new Map<string, Policy>(), trust: new Map<string, Policy>() };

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
  makeRoom(table, maxPolicies);
  table.set(text, policy);
  return policy;
}

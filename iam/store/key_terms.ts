import { given } from '../../base/given.ts';
import type { AccessKey, KeyTerms } from './entities.ts';
import { UserRefusedError } from './user_refusals.ts';

/** Changes to the terms of a key. An omitted field stays, and null removes one. */
export type TermsEdit = { readonly [Field in keyof KeyTerms]?: KeyTerms[Field] | null | undefined };

/** Returns the key with changed terms. If none are left, it is an ordinary key. */
export function withEditedTerms({ terms: before = {}, ...key }: AccessKey, edit: TermsEdit): AccessKey {
  const chosen = <T>(next: T | null | undefined, old: T): T | undefined =>
    next === null ? undefined : (next ?? old);
  const terms = given({
    expiresMs: chosen(edit.expiresMs, before.expiresMs),
    description: chosen(edit.description, before.description),
    policy: chosen(edit.policy, before.policy),
  });
  return Object.keys(terms).length > 0 ? { ...key, terms } : key;
}

/** @throws UserRefusedError Expired */
export function refusePastExpiry(terms: TermsEdit | undefined, nowMs: number): void {
  if ((terms?.expiresMs ?? Infinity) <= nowMs)
    throw new UserRefusedError('Expired', 'the time of expiry has passed already');
}

import { isSameCode, type CodeShape } from '../erasure/codec.ts';
import type { MemberSet } from './members.ts';

/** Makes `code` the code for new content. `configured` is the one that the store had if none was set before. */
export function withCode(
  set: MemberSet,
  { code, configured }: { readonly code: CodeShape; readonly configured: CodeShape },
): MemberSet {
  if (set.codes !== undefined && isSameCode(set.codes.current, code)) return set;
  const { current = configured, former = [], recoded = [] } = set.codes ?? {};
  const isOther = (one: CodeShape): boolean => !isSameCode(one, code);
  const version = set.version + 1;
  const earlier = { former: [...former, current].filter(isOther), recoded: recoded.filter(isOther) };
  return { ...set, version, codes: { current: code, sinceVersion: version, ...earlier } };
}

/** Records that all objects have the code that was set in `sinceVersion`, unless another has been set since. */
export function finishRecoding(set: MemberSet, sinceVersion: number): MemberSet {
  const { codes } = set;
  if (codes?.sinceVersion !== sinceVersion || codes.former.length === 0) return set;
  const recoded = [...codes.recoded, ...codes.former];
  return { ...set, version: set.version + 1, codes: { ...codes, former: [], recoded } };
}

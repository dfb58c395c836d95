import { isSameCode, type CodeShape } from '../erasure/codec.ts';
import type { MemberSet } from './members.ts';

interface CodeChange {
  readonly code: CodeShape;
  /** The code that the store had if none was set before. */
  readonly configured: CodeShape;
  /** Whether s3d has chosen the code. Otherwise it stays when disks come or go. */
  readonly isAutomatic?: boolean;
}

/** Makes `code` the code for new content. */
export function withCode(set: MemberSet, { code, configured, isAutomatic = false }: CodeChange): MemberSet {
  const version = set.version + 1;
  const source = isAutomatic ? { isAutomatic } : {};
  if (set.codes !== undefined && isSameCode(set.codes.current, code)) {
    const { isAutomatic: wasAutomatic = false, ...codes } = set.codes;
    return wasAutomatic === isAutomatic ? set : { ...set, version, codes: { ...codes, ...source } };
  }
  const { current = configured, former = [], recoded = [] } = set.codes ?? {};
  const isOther = (one: CodeShape): boolean => !isSameCode(one, code);
  const earlier = { former: [...former, current].filter(isOther), recoded: recoded.filter(isOther) };
  return { ...set, version, codes: { current: code, sinceVersion: version, ...earlier, ...source } };
}

/** Records that all objects have the code that was set in `sinceVersion`, unless another has been set since. */
export function finishRecoding(set: MemberSet, sinceVersion: number): MemberSet {
  const { codes } = set;
  if (codes?.sinceVersion !== sinceVersion || codes.former.length === 0) return set;
  const recoded = [...codes.recoded, ...codes.former];
  return { ...set, version: set.version + 1, codes: { ...codes, former: [], recoded } };
}

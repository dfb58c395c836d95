import type { ConditionLine } from './conditions.ts';

/** A statement of a translated policy. */
export interface Statement {
  readonly Effect: 'Allow' | 'Deny';
  readonly Action: readonly string[];
  readonly Resource?: readonly string[];
  readonly NotResource?: readonly string[];
  readonly Condition?: ConditionBlock;
}
export type ConditionBlock = Record<string, Record<string, ConditionLine['values']>>;

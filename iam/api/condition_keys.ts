import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { Entities, Kind, User } from '../store/entities.ts';

/** The data that the condition keys of an action get their values from. An action passes only what it acts on. */
export interface Facts {
  /** The resource, if it exists. */
  readonly entity?: Entities[Kind] | undefined;
  /** Tags that the call sets. */
  readonly tags?: User['tags'] | undefined;
  /** Keys of the tags that the call removes. */
  readonly tagKeys?: readonly string[];
  /** Permissions boundary that the call sets. Default: that of the entity. */
  readonly boundary?: string | undefined;
  /** Policy that the call attaches or detaches. */
  readonly policyArn?: string;
}

export function conditionValues({ entity, tags = [], tagKeys, boundary, policyArn }: Facts): ConditionValues {
  const values = new Map<string, readonly string[]>();
  const set = (key: string, value: string | undefined): void => {
    if (value !== undefined) values.set(key.toLowerCase(), [value]);
  };
  set('iam:PolicyARN', policyArn);
  set(
    'iam:PermissionsBoundary',
    boundary ?? (entity !== undefined && 'boundary' in entity ? entity.boundary : undefined),
  );
  for (const { key, value } of entity !== undefined && 'tags' in entity ? entity.tags : []) {
    set(`aws:ResourceTag/${key}`, value);
    set(`iam:ResourceTag/${key}`, value);
  }
  for (const { key, value } of tags) set(`aws:RequestTag/${key}`, value);
  const keys = tagKeys ?? tags.map(({ key }) => key);
  if (keys.length > 0) values.set('aws:tagkeys', keys);
  return (key) => values.get(key);
}

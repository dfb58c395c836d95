import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { tagValues } from '../credentials/rights.ts';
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
  const own: Partial<Pick<User, 'name' | 'tags' | 'boundary'>> = entity ?? {};
  const values = new Map<string, readonly string[]>([
    ...tagValues('aws:resourcetag/', own.tags ?? []),
    ...tagValues('iam:resourcetag/', own.tags ?? []),
    ...tagValues('aws:requesttag/', tags),
  ]);
  const boundaryArn = boundary ?? own.boundary;
  if (boundaryArn !== undefined) values.set('iam:permissionsboundary', [boundaryArn]);
  if (policyArn !== undefined) values.set('iam:policyarn', [policyArn]);
  const keys = tagKeys ?? tags.map(({ key }) => key);
  if (keys.length > 0) values.set('aws:tagkeys', keys);
  return (key) => values.get(key);
}

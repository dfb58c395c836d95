import { keyValues } from '../../auth/policy/condition_keys.ts';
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
  const own: Partial<Pick<User, 'name' | 'tags' | 'boundary'>> = entity ?? {};
  return keyValues({
    resourceTags: own.tags?.map(({ key, value }) => [key, value]),
    requestTags: tags.map(({ key, value }) => [key, value]),
    removedTagKeys: tagKeys,
    boundaryArn: boundary ?? own.boundary,
    policyArn,
  });
}

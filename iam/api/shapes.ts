/** The structures that several actions answer with. */
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { Entities, Kind, User } from '../store/entities.ts';
import { subjects } from './subjects.ts';

/** Returns the fields that all lists show of an entity. */
export function summaryOf<K extends Exclude<Kind, 'provider'>>(kind: K, entity: Entities[K]): Fields {
  const { word } = subjects[kind];
  return {
    Path: entity.path,
    [`${word}Name`]: entity.name,
    [`${word}Id`]: entity.id,
    Arn: arnOf(kind, entity),
    CreateDate: new Date(entity.createdMs),
    // AWS has no such field, and its clients ignore it. The console shows it.
    ...(kind === 'group' && 'disabled' in entity && { Disabled: true }),
  };
}

/** Returns the fields that lists leave out. */
export function detailsOf({ tags, boundary }: Pick<User, 'tags' | 'boundary'>): Fields {
  return {
    PermissionsBoundary:
      boundary === undefined
        ? undefined
        : { PermissionsBoundaryType: 'Policy', PermissionsBoundaryArn: boundary },
    Tags: tags.length === 0 ? undefined : tags.map(tagOf),
  };
}

export function tagOf({ key, value }: User['tags'][number]): Fields {
  return { Key: key, Value: value };
}

/** Clients expect policy documents percent-encoded. */
export function documentOf(text: string): string {
  return encodeURIComponent(text);
}

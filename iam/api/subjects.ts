/** How the parameters of a call name entities. */
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import { arnOf } from '../store/arns.ts';
import { namePattern } from '../store/checks.ts';
import type { DirectoryView } from '../store/directory.ts';
import type { Entities, EntityName, Kind } from '../store/entities.ts';

/** `word` stands for the kind in the names of actions and parameters. */
export const subjects = {
  user: { word: 'User', byArn: false },
  group: { word: 'Group', byArn: false },
  role: { word: 'Role', byArn: false },
  policy: { word: 'Policy', byArn: true },
  provider: { word: 'OpenIDConnectProvider', byArn: true },
  'instance-profile': { word: 'InstanceProfile', byArn: false },
} as const;

/** The kinds that have policies. */
export type HolderKind = 'user' | 'group' | 'role';

export const arnRule = { max: 2048, pattern: /^arn:/ };
export const newNameRule = { max: 128, pattern: namePattern };
export const pathRule = { max: 512, pattern: /^\/(?:[!-~]*\/)?$/ };

/** Returns the name of the entity that a call is about, or its ARN if the kind is named `byArn`. */
export function nameParameter(parameters: Parameters, kind: Kind): string {
  const { word, byArn } = subjects[kind];
  return byArn
    ? parameters.required(`${word}Arn`, arnRule)
    : parameters.required(`${word}Name`, { max: 128 });
}

/** Returns the name and the path of a new entity. */
export function newName(parameters: Parameters, kind: Kind): { name: string; path: string } {
  return {
    name: parameters.required(`${subjects[kind].word}Name`, newNameRule),
    path: parameters.optional('Path', pathRule) ?? '/',
  };
}

/** Finds an entity by the result of `nameParameter`. An ARN must be spelt exactly. */
export async function findNamed<K extends Kind>(
  view: DirectoryView,
  named: EntityName<K>,
): Promise<Entities[K] | undefined> {
  const { kind, accountId, name } = named;
  if (!subjects[kind].byArn) return view.find(named);
  const entity =
    kind === 'policy'
      ? ((await view.findPolicy(accountId, name)) as Entities[K] | undefined)
      : await view.find({ ...named, name: name.slice(name.indexOf('/') + 1) });
  return entity !== undefined && arnOf(kind, entity) === name ? entity : undefined;
}

export function noSuchEntity(sort: string, name: string): QueryError {
  return new QueryError('NoSuchEntity', `The ${sort} ${name} cannot be found.`);
}

/** Users, groups, roles and managed policies, as far as the IAM API treats them alike. */
import type { User, UserList } from '../../admin/users/api.ts';
import { textOf, unlessRefused } from '../api/http.ts';
import { iam, iamList } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { hrefOf } from '../ui/route.ts';

export const kinds = {
  user: { word: 'User', plural: 'Users', page: 'people' },
  group: { word: 'Group', plural: 'Groups', page: 'people/groups' },
  role: { word: 'Role', plural: 'Roles', page: 'people/roles' },
  policy: { word: 'Policy', plural: 'Policies', page: 'people/policies' },
} as const;
export type Kind = keyof typeof kinds;

export interface Entity {
  readonly kind: Kind;
  /** The name; for a policy, its ARN. */
  readonly id: string;
  /** Present for a user that the admin API has listed, because that covers all accounts. */
  readonly account?: string | undefined;
}

/** One call of a change. `words` name it in the imperative, and tell it from the other steps. */
export interface Step {
  readonly words: string;
  /** Values that the call stores and that its words leave out. */
  readonly input?: object;
  readonly run: () => Promise<unknown>;
}

export function nameOf({ id }: Entity): string {
  return id.slice(id.lastIndexOf('/') + 1);
}

export function isBuiltIn({ id }: Entity): boolean {
  return id.startsWith('arn:aws:iam::aws:');
}

export function pageOf({ kind, id, account }: Entity): string {
  return hrefOf(kinds[kind].page, { name: id, ...(account !== undefined && { account }) });
}

export function keyOf({ kind, id, account = '' }: Entity): string {
  return `${kind}:${account}:${id}`;
}

/** Returns the parameter by which a call names an entity. */
export function fieldOf({ kind, id }: Entity): Record<string, string> {
  return { [kind === 'policy' ? 'PolicyArn' : `${kinds[kind].word}Name`]: id };
}

/** Calls an action on an entity. A `*` in its name stands for the kind, as in `Tag*`. */
export function callOn(
  session: Session,
  { entity, action, ...fields }: { readonly entity: Entity; readonly action: string } & Parameters,
): Promise<Document> {
  return iam(session, action.replace('*', kinds[entity.kind].word), { ...fieldOf(entity), ...fields });
}
type Parameters = Readonly<Partial<Record<Capitalize<string>, string | undefined>>>;

export async function listAll(session: Session, kind: Kind): Promise<(Entity & { element: Element })[]> {
  const { plural, word } = kinds[kind];
  const elements = await iamList(session, { action: `List${plural}`, selector: `${plural} > member` });
  const field = kind === 'policy' ? 'Arn' : `${word}Name`;
  return elements.map((element) => ({ kind, id: textOf(element, field), element }));
}

/** The lists of entities that are linked to one, by the action that returns them. */
const relations = {
  policies: { action: 'ListAttached*Policies', selector: 'PolicyArn' },
  groups: { action: 'ListGroupsForUser', selector: 'GroupName' },
  members: { action: 'GetGroup', selector: 'UserName' },
  holders: { action: 'ListEntitiesForPolicy', usage: 'PermissionsPolicy' },
  bounded: { action: 'ListEntitiesForPolicy', usage: 'PermissionsBoundary' },
} satisfies Record<string, { action: string; selector?: string; usage?: string }>;
export type Relation = keyof typeof relations;

export function actionOf(entity: Entity, relation: Relation): string {
  return relations[relation].action.replace('*', kinds[entity.kind].word);
}

export async function linkedTo(session: Session, entity: Entity, relation: Relation): Promise<Entity[]> {
  const { selector = 'UserName, GroupName, RoleName', usage } = relations[relation] as Record<string, string>;
  const fields = { ...fieldOf(entity), PolicyUsageFilter: usage };
  const elements = await iamList(session, { action: actionOf(entity, relation), fields, selector });
  return elements.map(({ localName, textContent: id }) => ({
    kind: localName.replace(/Name|Arn/, '').toLowerCase() as Kind,
    id,
  }));
}

/** Returns the step that makes or ends a membership or an attachment. The order of the pair doesn't matter. */
export function linkStep(session: Session, pair: readonly [Entity, Entity], isOn: boolean): Step {
  const order = Object.keys(kinds);
  const [entity, other] =
    order.indexOf(pair[0].kind) < order.indexOf(pair[1].kind) ? pair : [pair[1], pair[0]];
  const [one, two] = [nameOf(entity), nameOf(other)];
  const choices: [action: string, words: string][] =
    other.kind === 'group'
      ? [
          ['AddUserToGroup', `add ${one} to ${two}`],
          ['RemoveUserFromGroup', `remove ${one} from ${two}`],
        ]
      : [
          ['Attach*Policy', `attach ${two} to ${entity.kind} ${one}`],
          ['Detach*Policy', `detach ${two} from ${entity.kind} ${one}`],
        ];
  const [action = '', words = ''] = choices[isOn ? 0 : 1] ?? [];
  return {
    words: isBuiltIn(other) ? `${words} (built-in)` : words,
    run: () => callOn(session, { entity, action, ...fieldOf(other) }),
  };
}

export async function inlineNames(session: Session, entity: Entity): Promise<string[]> {
  const action = `List${kinds[entity.kind].word}Policies`;
  const names = await iamList(session, { action, fields: fieldOf(entity), selector: 'PolicyNames > member' });
  return names.map(({ textContent }) => textContent);
}

/** Returns undefined if the user has no password. */
export async function loginProfile(session: Session, entity: Entity): Promise<Document | undefined> {
  return unlessRefused(callOn(session, { entity, action: 'GetLoginProfile' }), 'NoSuchEntity');
}

/** Returns the users of all accounts. Only an administrator may ask. */
export async function allUsers(session: Session): Promise<readonly User[]> {
  return (await session.json<UserList>('/users')).users;
}

export function entityOf({ name, account_id: account }: Pick<User, 'name' | 'account_id'>): Entity {
  return { kind: 'user', id: name, account };
}

/** Returns the path of a user in the admin API. */
export function userPath({ person }: Session, { id, account = person.account_id }: Entity): string {
  return `/users/${encodeURIComponent(`${account}:${id}`)}`;
}

export function isInOwnAccount({ person }: Session, { account = person.account_id }: Entity): boolean {
  return account === person.account_id;
}

/** Whether a user stands for a person who signs in through a provider. */
export function isExternal({ kind, id }: Entity): boolean {
  return kind === 'user' && /^sso\+[\da-f]{32}$/.test(id);
}

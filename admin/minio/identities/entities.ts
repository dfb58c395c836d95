/** Finds the entities that a call names, and checks the caller's rights to them. */
import type { IamAccess } from '../../../iam/api/access.ts';
import type { Facts } from '../../../iam/api/condition_keys.ts';
import { arnOf } from '../../../iam/store/arns.ts';
import type { DirectoryChange, DirectoryView } from '../../../iam/store/directory.ts';
import type { Entities, Group } from '../../../iam/store/entities.ts';
import type { HttpError } from '../../http/errors.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import { notFound } from '../refusals.ts';

type Kind = 'user' | 'group' | 'policy';

interface Named<K extends Kind> {
  readonly kind: K;
  readonly name: string;
}

/** Terraform's provider looks for the words of these messages. */
const missing = {
  user: ['XMinioAdminNoSuchUser', 'The specified user does not exist'],
  group: ['XMinioAdminNoSuchGroup', 'The specified group does not exist'],
  policy: ['XMinioAdminNoSuchPolicy', 'The canned policy does not exist'],
  key: ['XMinioInvalidIAMCredentials', 'The specified service account does not exist'],
} as const;

export function noSuch(kind: keyof typeof missing): HttpError {
  const [code, message] = missing[kind];
  return notFound(code, message);
}

/** The entities of the caller's account, in a transaction or as they are now. */
export class Scope {
  readonly iam: IamAccess;
  readonly view: DirectoryView;

  constructor(iam: IamAccess, view: DirectoryView = iam.directory) {
    this.iam = iam;
    this.view = view;
  }

  /** Finds an entity without checking any right. Case matters in MinIO, so `Ann` must not reach `ann`. */
  async find<K extends Kind>({ kind, name }: Named<K>): Promise<Entities[K] | undefined> {
    const entity = await this.view.find({ kind, name, accountId: this.iam.accountId });
    return entity?.name === name ? entity : undefined;
  }

  /** Returns an entity on which the caller may do all of these actions of IAM. Others don't learn whether it exists. */
  async get<K extends Kind>(named: Named<K>, actions: readonly string[]): Promise<Entities[K]> {
    const entity = await this.find(named);
    this.authorize({ ...named, entity }, actions);
    if (entity === undefined) throw noSuch(named.kind);
    return entity;
  }

  /** @throws QueryError AccessDenied */
  authorize(
    { kind, name, ...facts }: Named<Kind> & Pick<Facts, 'entity' | 'policyArn'>,
    actions: readonly string[],
  ): void {
    const arn = arnOf(kind, facts.entity ?? { accountId: this.iam.accountId, path: '/', name });
    for (const action of actions) this.iam.authorize(arn, { ...facts, action, shown: `${kind} ${name}` });
  }

  /** Lists all entities of a kind with their details. */
  list<K extends Kind>(kind: K): AsyncIterable<Entities[K]> {
    const action = { user: 'ListUsers', group: 'ListGroups', policy: 'ListPolicies' }[kind];
    this.authorize({ kind, name: '' }, [action]);
    this.iam.authorize('*', { action: 'GetAccountAuthorizationDetails' });
    return this.view.list(kind, { accountId: this.iam.accountId });
  }
}

/** Changes the entities of the caller's account in one transaction. */
export function inTransaction<T>(
  call: MinioCall,
  work: (parts: { scope: Scope; change: DirectoryChange; iam: IamAccess }) => Promise<T>,
): Promise<T> {
  const iam = call.iam();
  return iam.change((change) => work({ scope: new Scope(iam, change), change, iam }));
}

/** Returns the names of the policies that are attached to a user or a group. */
export function policyNames({ attachedPolicies }: Pick<Group, 'attachedPolicies'>): string[] {
  return attachedPolicies.map((arn) => arn.slice(arn.lastIndexOf('/') + 1)).sort();
}

/** Returns the actions that IAM wants before a user or a group with policies is deleted. */
export function actionsToEmpty(word: 'User' | 'Group', holder: Group): string[] {
  return [
    ...(holder.attachedPolicies.length > 0 ? [`Detach${word}Policy`] : []),
    ...(holder.inlinePolicies.length > 0 ? [`Delete${word}Policy`] : []),
  ];
}

export function statusOf({ disabled }: { readonly disabled?: boolean | undefined }): string {
  return disabled === true ? 'disabled' : 'enabled';
}

export function asksToDisable(call: MinioCall): boolean {
  const status = call.parameter('status');
  if (status !== 'enabled' && status !== 'disabled')
    throw invalidArgument('The status is enabled or disabled');
  return status === 'disabled';
}

export function timeOf(ms: number): string {
  return new Date(ms).toISOString().replace('.000Z', 'Z');
}

/** Go leaves out many empty lists, and writes others as null. */
export function unlessEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items;
}

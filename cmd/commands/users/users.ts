import { z } from 'zod';
import type { NewKeyAnswer, User, UserKey } from '../../../admin/users/api.ts';
import { given } from '../../../base/given.ts';
import { visibleLine } from '../../../base/text/visible_text.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { duration } from '../../../server/config/units.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient, change } from '../client/admin_client.ts';
import { policyFields } from './policy_flags.ts';

export async function listUsers(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /users');
  call.output.listing(answer, answer.users.flatMap(userLines));
}

export async function addUser(call: Call): Promise<void> {
  const body = {
    name: call.arg(0),
    account_id: call.text('account') ?? '',
    email: call.text('email'),
    admin: call.has('admin') || undefined,
    ...(await policyFields(call)),
  };
  printKey(call, await (await AdminClient.open(call)).call('POST /users', { body }));
}

export function removeUser(call: Call): Promise<void> {
  const name = call.arg(0);
  return change(call, 'DELETE /users/{name}', { path: { name }, done: `user ${name} and its keys are gone` });
}

export async function setPolicy(call: Call): Promise<void> {
  const body = await policyFields(call);
  if (Object.keys(body).length === 0) throw call.mistake('-policy expected, or -bucket and -access');
  const client = await AdminClient.open(call);
  const answer = await client.call('POST /users/{name}/policy', {
    path: { name: call.arg(0) },
    body,
  });
  const name = call.arg(0);
  // Scripts know the words for grants.
  call.output.result(
    answer,
    body.document === undefined ? `user ${name} has another policy` : `the policy of user ${name} is set`,
  );
  for (const other of answer.other_policies ?? []) call.output.warn(`${other} still applies to this user`);
  printWarnings(call, answer);
}

/** Runs `s3d admin user disable|enable`. */
export function switchUser(call: Call): Promise<void> {
  const name = call.arg(0);
  const verb = call.verb === 'enable' ? 'enable' : 'disable';
  const done = `user ${name} is ${verb}d; other gateways follow within 5 seconds`;
  return change(call, `POST /users/{name}/${verb}`, { path: { name }, done });
}

/** Prints the warnings of an answer to standard error, also with `-json`. */
export function printWarnings(call: Call, answer: Pick<NewKeyAnswer, 'warnings'>): void {
  for (const warning of answer.warnings ?? []) call.output.warn(warning);
}

export async function addKey(call: Call): Promise<void> {
  const terms = given({
    expires: expiryOf(call),
    description: call.text('description'),
    ...(await policyFields(call)),
  });
  const client = await AdminClient.open(call);
  const path = { name: call.arg(0) };
  const answer = await (Object.keys(terms).length === 0
    ? client.call('POST /users/{name}/keys', { path })
    : client.call('POST /users/{name}/service-keys', { path, body: terms }));
  printKey(call, answer);
}

export async function listKeys(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  const [name] = call.args;
  const answer = await client.call('GET /keys');
  const keys = answer.keys.filter(
    (key) => name === undefined || [key.user, `${key.account_id}:${key.user}`].includes(name),
  );
  if (name !== undefined && keys.length === 0) {
    const { users } = await client.call('GET /users');
    if (!users.some((user) => [user.name, `${user.account_id}:${user.name}`].includes(name))) {
      throw new UsageError(`no user '${name}' was created at run time`, { kind: 'not_found' });
    }
  }
  const rows = keys.map((key) => [
    key.access_key_id,
    key.user,
    stateOf(key),
    key.created,
    key.expires ?? 'never',
    limitOf(key) ?? "the user's",
    key.description ?? '',
  ]);
  call.output.listing(
    { keys },
    columns([['key', 'user', 'state', 'made', 'expires', 'policy', 'description'], ...rows]),
  );
}

function stateOf({ expired, disabled }: UserKey): string {
  if (expired) return 'expired';
  return disabled ? 'disabled' : 'active';
}

/** Converts `-expires`, a duration from now or a time, to a time in UTC. */
function expiryOf(call: Call): string | undefined {
  const text = call.text('expires');
  if (text === undefined) return undefined;
  const span = duration.safeParse(text);
  const isTime = z.union([z.iso.date(), z.iso.datetime({ offset: true })]).safeParse(text).success;
  const time = new Date(span.success ? Date.now() + span.data : text);
  if ((span.success || isTime) && time.getUTCFullYear() <= 9999) return time.toISOString();
  throw call.mistake(
    `-expires expects a duration such as 30d, or a time such as 2030-01-31T12:00:00Z, got '${text}'`,
  );
}

export async function rotateKey(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  printKey(call, await client.call('POST /keys/{id}/rotate', { path: { id: call.arg(0) } }));
}

/** Runs `s3d admin key disable|enable`. */
export function switchKey(call: Call): Promise<void> {
  const id = call.arg(0);
  const verb = call.verb === 'enable' ? 'enable' : 'disable';
  const done = `key ${id} is ${verb}d; other gateways follow within 5 seconds`;
  return change(call, `POST /keys/{id}/${verb}`, { path: { id }, done });
}

export function removeKey(call: Call): Promise<void> {
  const id = call.arg(0);
  return change(call, 'DELETE /keys/{id}', { path: { id }, done: `key ${id} is gone` });
}

function printKey(call: Call, key: NewKeyAnswer): void {
  call.output.result(key, [
    `access_key_id = "${key.access_key_id}"`,
    `secret_access_key = "${key.secret_access_key}"`,
  ]);
  printWarnings(call, key);
}

function userLines(user: User): string[] {
  const details = {
    'signs in through': user.provider && `${user.provider} as ${user.display_name}`,
    groups: user.groups?.join(', '),
    'attached policies': user.attached_policies?.join(', '),
    boundary: user.boundary,
  };
  return [
    `${user.name}  account ${user.account_id}${user.admin ? '  admin' : ''}  ${rightsOf(user)}` +
      (user.disabled === true ? '  disabled' : ''),
    ...Object.entries(details).flatMap(([label, text]) =>
      typeof text === 'string' ? [`  ${label}  ${text}`] : [],
    ),
    ...(user.inline_policies ?? []).flatMap(({ name, document }) => [
      `  inline policy  ${name}  (-json shows the document)`,
      ...statementLines(document),
    ]),
    ...user.keys.map(
      (key) =>
        `  ${key.access_key_id}  made ${key.created}${key.disabled ? '  disabled' : ''}` +
        (key.expires === undefined ? '' : `  expires ${key.expires}`) +
        (limitOf(key) === undefined ? '' : `  only ${limitOf(key)}`),
    ),
  ];
}

/** Returns the grants, unless `[]` would hide that the user has other rights. */
function rightsOf(user: User): string {
  if (user.policy.length > 0) return JSON.stringify(user.policy);
  if (user.provider !== undefined) return 'rights of the latest login';
  return (user.inline_policies ?? user.attached_policies ?? user.groups) === undefined
    ? '[]'
    : 'rights below';
}

function statementLines(document: string): string[] {
  type Statement = { Effect: string } & Partial<Record<string, string | string[]>>;
  const { Statement: statements } = JSON.parse(document) as { Statement: Statement | Statement[] };
  return [statements].flat().map((statement) => {
    const listed = (field: string): string =>
      (field in statement ? '' : 'all but ') +
      [statement[field] ?? statement[`Not${field}`]].flat().join(', ').replaceAll('arn:aws:s3:::', '');
    const condition = 'Condition' in statement ? ` if ${JSON.stringify(statement['Condition'])}` : '';
    return visibleLine(`    ${statement.Effect} ${listed('Action')} on ${listed('Resource')}${condition}`);
  });
}

/** Returns a key's own policy on one line. */
function limitOf({ policy, document }: User['keys'][number]): string | undefined {
  const limit: unknown = document === undefined ? policy : JSON.parse(document);
  return limit === undefined ? undefined : JSON.stringify(limit);
}

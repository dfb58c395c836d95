import { z } from 'zod';
import type { NewKeyAnswer, Policy, User, UserKey } from '../../../admin/users/api.ts';
import { given } from '../../../base/given.ts';
import { pastedInLine } from '../../../base/pasted_characters.ts';
import { repeatedName } from '../../../base/repeated_name.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { duration } from '../../../server/config/units.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient, change } from '../client/admin_client.ts';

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
    policy: policyOf(call),
  };
  printKey(call, await (await AdminClient.open(call)).call('POST /users', { body }));
}

export function removeUser(call: Call): Promise<void> {
  const name = call.arg(0);
  return change(call, 'DELETE /users/{name}', { path: { name }, done: `user ${name} and its keys are gone` });
}

export async function setPolicy(call: Call): Promise<void> {
  const policy = policyOf(call);
  if (policy === undefined) throw call.mistake('-policy expected');
  const client = await AdminClient.open(call);
  const answer = await client.call('POST /users/{name}/policy', {
    path: { name: call.arg(0) },
    body: { policy },
  });
  call.output.result(answer, `user ${call.arg(0)} has another policy`);
  printWarnings(call, answer);
}

/** Prints the warnings of an answer to standard error, also with `-json`. */
export function printWarnings(call: Call, answer: Pick<NewKeyAnswer, 'warnings'>): void {
  for (const warning of answer.warnings ?? []) call.output.warn(warning);
}

export async function addKey(call: Call): Promise<void> {
  const terms = given({
    expires: expiryOf(call),
    description: call.text('description'),
    policy: policyOf(call),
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
  const keys = answer.keys.filter(({ user }) => name === undefined || user === name);
  if (name !== undefined && keys.length === 0) {
    const { users } = await client.call('GET /users');
    if (!users.some((user) => user.name === name)) {
      throw new UsageError(`no user '${name}' was created at run time`, { kind: 'not_found' });
    }
  }
  const rows = keys.map((key) => [
    key.access_key_id,
    key.user,
    stateOf(key),
    key.created,
    key.expires ?? 'never',
    key.policy === undefined ? "the user's" : JSON.stringify(key.policy),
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

/** Reads `-policy`. The gateway checks its fields. */
function policyOf(call: Call): Policy | undefined {
  const text = call.text('policy');
  if (text === undefined) return undefined;
  let policy: unknown;
  try {
    policy = JSON.parse(text);
  } catch {
    throw call.mistake(
      `-policy expects JSON, such as [{"bucket":"*","actions":["s3:*"]}]${pastedInLine(text, 1)}`,
    );
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) throw call.mistake(`-policy has the field '${repeated}' twice in one object`);
  return policy as Policy;
}

function userLines(user: User): string[] {
  return [
    `${user.name}  account ${user.account_id}${user.admin ? '  admin' : ''}  ${JSON.stringify(user.policy)}`,
    ...user.keys.map(
      (key) =>
        `  ${key.access_key_id}  made ${key.created}${key.disabled ? '  disabled' : ''}` +
        (key.expires === undefined ? '' : `  expires ${key.expires}`) +
        (key.policy === undefined ? '' : `  only ${JSON.stringify(key.policy)}`),
    ),
  ];
}

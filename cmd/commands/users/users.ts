import { z } from 'zod';
import { toPathSegment } from '../../../iam/path_names.ts';
import { given } from '../../../base/given.ts';
import { pastedInLine } from '../../../base/pasted_characters.ts';
import { repeatedName } from '../../../base/repeated_name.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { duration } from '../../../server/config/units.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient, change } from '../client/admin_client.ts';

interface ListedUser {
  readonly name: string;
  readonly account_id: string;
  readonly admin: boolean;
  readonly policy: unknown;
  readonly keys: readonly ListedKey[];
}

interface ListedKey {
  readonly access_key_id: string;
  readonly disabled: boolean;
  readonly created: string;
  readonly expires?: string;
  readonly description?: string;
  readonly policy?: unknown;
}

type KeyOfUser = ListedKey & { readonly user: string; readonly expired: boolean };

export async function listUsers(call: Call): Promise<void> {
  const answer = await (
    await AdminClient.open(call)
  ).get<{ readonly users: readonly ListedUser[] }>('/users');
  call.output.listing(answer, answer.users.flatMap(userLines));
}

export function addUser(call: Call): Promise<void> {
  const optional = {
    email: call.text('email'),
    admin: call.has('admin') || undefined,
    policy: policyOf(call),
  };
  return makeKey(call, '/users', { name: call.arg(0), account_id: call.text('account'), ...given(optional) });
}

export function removeUser(call: Call): Promise<void> {
  return change(call, {
    method: 'DELETE',
    path: `/users/${subject(call)}`,
    done: `user ${call.arg(0)} and its keys are gone`,
  });
}

export async function setPolicy(call: Call): Promise<void> {
  const body = { policy: policyOf(call) };
  const answer = await (await AdminClient.open(call)).send('POST', `/users/${subject(call)}/policy`, body);
  call.output.result(answer, `user ${call.arg(0)} has another policy`);
  printWarnings(call, answer);
}

/** Prints the warnings of an answer to standard error, also with `-json`. */
export function printWarnings(call: Call, answer: { readonly warnings?: readonly string[] }): void {
  for (const warning of answer.warnings ?? []) call.output.warn(warning);
}

export async function addKey(call: Call): Promise<void> {
  const terms = given({
    expires: expiryOf(call),
    description: call.text('description'),
    policy: policyOf(call),
  });
  if (Object.keys(terms).length === 0) return makeKey(call, `/users/${subject(call)}/keys`);
  return makeKey(call, `/users/${subject(call)}/service-keys`, terms);
}

export async function listKeys(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  const [name] = call.args;
  const answer = await client.get<{ readonly keys: readonly KeyOfUser[] }>('/keys');
  const keys = answer.keys.filter(({ user }) => name === undefined || user === name);
  if (name !== undefined && keys.length === 0) {
    const { users } = await client.get<{ readonly users: readonly ListedUser[] }>('/users');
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

function stateOf({ expired, disabled }: KeyOfUser): string {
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

export function rotateKey(call: Call): Promise<void> {
  return makeKey(call, `/keys/${subject(call)}/rotate`);
}

/** Runs `s3d admin key disable|enable`. */
export function switchKey(call: Call): Promise<void> {
  const done = `key ${call.arg(0)} is ${call.verb}d; other gateways follow within 5 seconds`;
  return change(call, { method: 'POST', path: `/keys/${subject(call)}/${call.verb}`, done });
}

export function removeKey(call: Call): Promise<void> {
  return change(call, {
    method: 'DELETE',
    path: `/keys/${subject(call)}`,
    done: `key ${call.arg(0)} is gone`,
  });
}

/** Returns the name of the user or the ID of the key, as part of a path. */
function subject(call: Call): string {
  return toPathSegment(call.arg(0));
}

async function makeKey(call: Call, path: string, body?: object): Promise<void> {
  const answer = await (await AdminClient.open(call)).send('POST', path, body);
  const pair = answer as { readonly access_key_id: string; readonly secret_access_key: string };
  call.output.result(answer, [
    `access_key_id = "${pair.access_key_id}"`,
    `secret_access_key = "${pair.secret_access_key}"`,
  ]);
  printWarnings(call, answer);
}

function policyOf(call: Call): unknown {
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
  return policy;
}

function userLines(user: ListedUser): string[] {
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

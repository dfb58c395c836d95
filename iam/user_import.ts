import { isDeepStrictEqual } from 'node:util';
import { given } from '../base/given.ts';
import type { Batch, Condition, Operation } from '../s3db/database.ts';
import { endAllSessions } from './ended_sessions.ts';
import { isPossibleKeyId } from './key_pair.ts';
import { foreignKeysKey, putKey, type KeyTerms } from './key_rows.ts';
import type { SecretSealer } from './sealed_secret.ts';
import { checkNewName, maxKeys, UserRefusedError } from './user_refusals.ts';
import { encodeUser, userKey, type UserRow } from './user_rows.ts';
import { widenedForKey, widenedForUser } from './widened_access.ts';

/** A user with its keys, in a form that doesn't depend on the cluster secret. */
export interface PortableUser extends Omit<UserRow, 'keys'> {
  readonly keys: readonly PortableKey[];
}

export interface PortableKey {
  readonly accessKeyId: string;
  readonly secretAccessKey?: string | undefined;
  readonly disabled: boolean;
  readonly createdMs: number;
  readonly terms?: KeyTerms | undefined;
}

/** Fields that keep their stored value if they are undefined, and lose it if they are null. */
type Changes<T> = { readonly [Name in keyof T]?: T[Name] | null | undefined };

/** A user of an import. What it omits stays as it is stored, so that an omission never lifts a limit. */
export interface ImportedUser extends Omit<UserRow, 'keys' | 'email'>, Changes<Pick<UserRow, 'email'>> {
  readonly keys: readonly ImportedKey[];
}

export interface ImportedKey extends Omit<PortableKey, 'disabled' | 'createdMs' | 'terms'> {
  readonly createdMs?: number | undefined;
  readonly disabled?: boolean | undefined;
  readonly terms?: Changes<KeyTerms> | undefined;
}

/** Names of the users of an import, grouped by its effect on them. */
export interface ImportOutcome {
  readonly created: string[];
  readonly replaced: string[];
  readonly unchanged: string[];
  /** IDs of the keys that are left out, because neither the import nor the store has their secret. */
  readonly skippedKeys: string[];
  /** A line for each way in which a user or key that exists gets more access. */
  readonly widened: string[];
}

/** The store's users, as they were read. */
export interface StoredUsers {
  readonly users: ReadonlyMap<string, { readonly row: UserRow; readonly bytes: Uint8Array }>;
  /** Terms of the service-account keys, by ID. */
  readonly terms: ReadonlyMap<string, KeyTerms>;
}

interface ImportOptions {
  readonly stored: StoredUsers;
  readonly overwrite: boolean;
  readonly sealer: SecretSealer;
  readonly nowMs: number;
}

/** Leaves room below the database's limit of 8 MiB for what `sizeOf` doesn't count. */
const maxBatchBytes = 6 * 1024 * 1024;
/** The database takes 20,000. A user needs two items and a key at most three, so this is enough for 2,000 and 5,000. */
const maxBatchItems = 19_900;
const maxProblemsShown = 10;

/**
 * Returns the one batch that imports all users. It removes no user and no key, and is conditional on the users that it
 * changes.
 * @throws UserRefusedError AlreadyExists, InvalidArgument, TooManyKeys, TooLarge
 */
export function planImport(
  users: readonly ImportedUser[],
  options: ImportOptions,
): { readonly batch: Batch; readonly outcome: ImportOutcome } {
  const { stored, overwrite } = options;
  const holders = new Map(
    [...stored.users].flatMap(([name, { row }]) => row.keys.map((key) => [key.accessKeyId, name] as const)),
  );
  const outcome: ImportOutcome = { created: [], replaced: [], unchanged: [], skippedKeys: [], widened: [] };
  const conditions: Condition[] = [];
  const operations: Operation[] = [];
  const newKeys: string[] = [];
  const problems: string[] = [];
  for (const user of users) {
    const { name } = user;
    for (const { accessKeyId } of user.keys) {
      const holder = holders.get(accessKeyId) ?? name;
      if (holder !== name) problems.push(`key '${accessKeyId}' belongs to user '${holder}' here`);
    }
    const before = stored.users.get(name);
    if (before === undefined) checkNewName(name);
    const { row, changedKeys, skippedKeys, widened } = merge(user, options);
    outcome.skippedKeys.push(...skippedKeys);
    if (before !== undefined && changedKeys.length === 0 && isDeepStrictEqual(row, before.row)) {
      outcome.unchanged.push(name);
      continue;
    }
    if (before !== undefined && !overwrite)
      problems.push(`user '${name}' exists and differs; overwrite it or leave it out`);
    (before === undefined ? outcome.created : outcome.replaced).push(name);
    if (before !== undefined) outcome.widened.push(...widenedForUser(before.row, row), ...widened);
    const place = { table: 'users', key: userKey(name) };
    conditions.push(before === undefined ? { ...place, exists: false } : { ...place, equals: before.bytes });
    operations.push({ type: 'put', ...place, value: encodeUser(row) });
    for (const { accessKeyId, terms } of changedKeys) {
      // The key may have had sessions before it was removed, expired or got another secret. They must not come back.
      operations.push(...putKey(accessKeyId, { user: name, terms }), endAllSessions(accessKeyId));
      if (!holders.has(accessKeyId)) newKeys.push(accessKeyId);
    }
  }
  if (problems.length > 0)
    throw new UserRefusedError('AlreadyExists', `nothing was imported: ${listProblems(problems)}`);
  if (!newKeys.every(isPossibleKeyId)) {
    operations.push({ type: 'put', table: 'users', key: foreignKeysKey, value: Uint8Array.of(1) });
  }
  if (
    conditions.length + operations.length > maxBatchItems ||
    sizeOf({ conditions, operations }) > maxBatchBytes
  ) {
    throw new UserRefusedError(
      'TooLarge',
      'nothing was imported: these are too many changes for one import; split the users',
    );
  }
  return { batch: { conditions, operations }, outcome };
}

/** Joins the first few problems into one line. Only these are passed to `describe`. */
export function listProblems<T>(problems: readonly T[], describe: (problem: T) => string = String): string {
  const more = problems.length - maxProblemsShown;
  const shown = problems.slice(0, maxProblemsShown).map((problem) => describe(problem));
  return [...shown, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/** Returns the user's row after the import. Stored keys that the import doesn't name stay as they are. */
function merge(
  user: ImportedUser,
  { stored, sealer, nowMs }: ImportOptions,
): Pick<ImportOutcome, 'skippedKeys' | 'widened'> & {
  readonly row: UserRow;
  readonly changedKeys: Pick<PortableKey, 'accessKeyId' | 'terms'>[];
} {
  const { name, accountId, admin, policy } = user;
  const storedRow = stored.users.get(name)?.row;
  const email = changed(storedRow?.email, user.email);
  const keys = new Map(storedRow?.keys.map((key) => [key.accessKeyId, key]));
  const serviceKeys = new Set([...keys.keys()].filter((id) => stored.terms.has(id)));
  const changedKeys: Pick<PortableKey, 'accessKeyId' | 'terms'>[] = [];
  const skippedKeys: string[] = [];
  const widened: string[] = [];
  for (const key of user.keys) {
    const { accessKeyId, secretAccessKey: secret } = key;
    const before = keys.get(accessKeyId);
    const termsBefore = before === undefined ? undefined : stored.terms.get(accessKeyId);
    const terms = changedTerms(termsBefore, key.terms);
    const disabled = key.disabled ?? before?.disabled ?? false;
    const keepsSecret =
      secret === undefined ||
      (before !== undefined &&
        sealer.matches(Buffer.from(before.sealedSecret, 'base64'), { accessKeyId, secret }));
    const sealedSecret = keepsSecret
      ? before?.sealedSecret
      : Buffer.from(sealer.seal(secret, accessKeyId)).toString('base64');
    if (sealedSecret === undefined) {
      skippedKeys.push(accessKeyId);
      continue;
    }
    const after = {
      accessKeyId,
      sealedSecret,
      disabled,
      createdMs: before?.createdMs ?? key.createdMs ?? nowMs,
    };
    if (isDeepStrictEqual(after, before) && isDeepStrictEqual(terms, termsBefore)) continue;
    keys.set(accessKeyId, after);
    changedKeys.push({ accessKeyId, terms });
    if (before !== undefined)
      widened.push(...widenedForKey({ ...before, terms: termsBefore }, { ...after, terms }, user));
    if (terms === undefined) serviceKeys.delete(accessKeyId);
    else serviceKeys.add(accessKeyId);
  }
  if (serviceKeys.size > maxKeys.service || keys.size - serviceKeys.size > maxKeys.plain) {
    throw new UserRefusedError(
      'TooManyKeys',
      `nothing was imported: user '${name}' would have more than ${maxKeys.plain} plain keys or ${maxKeys.service} ` +
        'service-account keys, which are those with a description, an expiry or a policy',
    );
  }
  const row = { name, accountId, ...given({ email }), admin, policy, keys: [...keys.values()] };
  return { row, changedKeys, skippedKeys, widened };
}

/** Returns the terms of a key after the changes. Undefined if none are left, which makes it a plain key. */
function changedTerms(
  before: KeyTerms | undefined,
  changes: Changes<KeyTerms> | undefined,
): KeyTerms | undefined {
  const terms = given({
    expiresMs: changed(before?.expiresMs, changes?.expiresMs),
    description: changed(before?.description, changes?.description),
    policy: changed(before?.policy, changes?.policy),
  });
  return Object.keys(terms).length === 0 ? undefined : terms;
}

function changed<T>(before: T | undefined, change: T | null | undefined): T | undefined {
  return change === null ? undefined : (change ?? before);
}

function sizeOf({ conditions, operations }: Batch): number {
  let bytes = 0;
  for (const condition of conditions) bytes += 'equals' in condition ? condition.equals.length : 0;
  for (const operation of operations)
    bytes += operation.key.length + ('value' in operation ? operation.value.length : 0);
  return bytes;
}

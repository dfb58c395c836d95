import type { Context, Hono } from 'hono';
import { given } from '../../base/given.ts';
import { pastedCharacter } from '../../base/pasted_characters.ts';
import type { NewKey } from '../../iam/key_pair.ts';
import { listProblems, type ImportedUser } from '../../iam/user_import.ts';
import { UserRefusedError } from '../../iam/user_refusals.ts';
import type { UserStore } from '../../iam/user_store.ts';
import { grantWarnings, userWarnings, type AccountMember } from '../../iam/user_warnings.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { users as api, type NewKeyAnswer, type UserImport } from './api.ts';
import { describeKey, describeUser, importedUser } from './user_json.ts';

/** Limit for the warnings of an answer, and for the lines in an entry of the audit log. */
const maxLines = 100;

export function userRoutes({ users }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (users === undefined) return router;

  router.serve('GET /users', async () => ({ users: (await users.export()).map(describeUser) }));
  router.serve('POST /users', async ({ body: { account_id: accountId, policy, ...rest } }, c) => {
    const user = { ...rest, accountId, policy: policy ?? [{ bucket: '*', actions: ['s3:*'] }] };
    c.set('subject', { user: user.name, accountId, admin: user.admin });
    const warnings = [...userWarnings([user], await users.members())];
    if (policy === undefined) {
      warnings.push(
        `user '${user.name}' was given no policy, so it may do everything in account '${accountId}'; ` +
          "to limit it, give it one with 's3d admin user policy'",
      );
    }
    return answerKey(c, await users.add(user), warnings);
  });
  router.serve('POST /users/export', async ({ body: { secrets } }, c) => {
    c.set('subject', { secrets });
    c.header('Cache-Control', 'no-store');
    return { version: 1, users: (await users.export({ secrets })).map(describeUser) } as const;
  });
  router.serve('POST /users/import', async ({ body }, c): Promise<UserImport> => {
    const { overwrite, dry_run: isDryRun } = body;
    const wanted = body.users.map(importedUser);
    refuseRepetitions(wanted);
    const warnings = limited(importWarnings(wanted, { members: await users.members(), store: users }));
    const { created, replaced, widened, unchanged, skippedKeys } = await users.import(wanted, {
      overwrite,
      isDryRun,
    });
    c.set('subject', { created, replaced, widened: limited(widened), isDryRun });
    return { created, replaced, widened, unchanged, skipped_keys: skippedKeys, dry_run: isDryRun, warnings };
  });
  router.serve('DELETE /users/{name}', ({ path }) => done(users.remove(path.name)));
  router.serve('POST /users/{name}/policy', async ({ path, body: { policy } }) => ({
    ...(await done(users.setPolicy(path.name, policy))),
    ...warningsField(grantWarnings(policy)),
  }));
  router.serve('POST /users/{name}/keys', async ({ path, body }, c) => {
    refuseLimits(body);
    return answerKey(c, await users.addKey(path.name));
  });
  router.serve(
    'POST /users/{name}/service-keys',
    async ({ path, body: { expires, description, policy } }, c) => {
      const terms = given({ expiresMs: expires, description, policy });
      c.set('subject', { terms });
      return answerKey(c, await users.addKey(path.name, terms), grantWarnings(policy ?? []));
    },
  );
  router.serve('GET /keys', async () => ({
    keys: (await users.export()).flatMap(({ name, keys }) =>
      keys.map((key) => ({ ...describeKey(key), user: name, expired: users.hasExpired(key.terms) })),
    ),
  }));
  router.serve('POST /keys/{id}/rotate', async ({ path, body }, c) => {
    refuseLimits(body);
    return answerKey(c, await users.rotateKey(path.id));
  });
  router.serve('POST /keys/{id}/disable', ({ path }) => done(users.setDisabled(path.id, true)));
  router.serve('POST /keys/{id}/enable', ({ path }) => done(users.setDisabled(path.id, false)));
  router.serve('DELETE /keys/{id}', ({ path }) => done(users.removeKey(path.id)));
  return router;
}

async function done(change: Promise<void>): Promise<{ readonly status: 'done' }> {
  await change;
  return { status: 'done' };
}

function answerKey(c: Context<AdminEnv>, key: NewKey, warnings: readonly string[] = []): NewKeyAnswer {
  c.set('subject', { ...c.get('subject'), createdKey: key.accessKeyId });
  return {
    access_key_id: key.accessKeyId,
    secret_access_key: key.secretAccessKey,
    ...warningsField(warnings),
  };
}

/** Refuses an import that has a user name or an access key ID more than once. */
function refuseRepetitions(users: readonly ImportedUser[]): void {
  const seen = new Set<string>();
  const repeated = users
    .flatMap(({ name, keys }) => [`user '${name}'`, ...keys.map((key) => `key '${key.accessKeyId}'`)])
    .filter((name) => seen.size === seen.add(name).size)
    .map((name) => `${name} is there twice`);
  if (repeated.length > 0) throw new UserRefusedError('InvalidArgument', listProblems(repeated));
}

/** Refuses limits where they would be ignored, because the caller would take the new key for a limited one. */
function refuseLimits(body: unknown): void {
  if (typeof body !== 'object' || body === null || !('policy' in body || 'expires' in body)) return;
  throw new UserRefusedError(
    'InvalidArgument',
    'this route takes no policy and no expiry; POST /users/NAME/service-keys makes a key that has them',
  );
}

function* importWarnings(
  users: readonly ImportedUser[],
  { members, store }: { readonly members: readonly AccountMember[]; readonly store: UserStore },
): Generator<string> {
  yield* userWarnings(users, members);
  for (const { accessKeyId, secretAccessKey = '', terms } of users.flatMap(({ keys }) => keys)) {
    const pasted = pastedCharacter(secretAccessKey);
    if (pasted !== undefined) yield `the secret of key '${accessKeyId}' has ${pasted}`;
    for (const warning of grantWarnings(terms?.policy ?? []))
      yield `policy of key '${accessKeyId}': ${warning}`;
    if (store.hasExpired({ expiresMs: terms?.expiresMs ?? undefined }))
      yield `key '${accessKeyId}' has expired; to use it, give it a later time in expires`;
  }
}

function warningsField(warnings: readonly string[]): Pick<NewKeyAnswer, 'warnings'> {
  return warnings.length === 0 ? {} : { warnings: limited(warnings) };
}

/** Returns the first lines. A generator doesn't compute the others. */
function limited(lines: Iterable<string>): string[] {
  const first = Iterator.from(lines)
    .take(maxLines + 1)
    .toArray();
  return first.length > maxLines ? first.with(maxLines, `only the first ${maxLines} are shown`) : first;
}

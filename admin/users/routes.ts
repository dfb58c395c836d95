import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { AuthError } from '../../auth/errors.ts';
import { pastedCharacter } from '../../base/pasted_characters.ts';
import { ControlRefusedError } from '../http/refused_error.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { readJson } from '../http/request_body.ts';
import type { NewKey } from '../../iam/key_pair.ts';
import { fromPathParameter } from '../../iam/path_names.ts';
import { SealedSecretError } from '../../iam/sealed_secret.ts';
import { listProblems, type ImportedUser } from '../../iam/user_import.ts';
import {
  describeIssue,
  describeKey,
  describeUser,
  exportRequest,
  importRequest,
  newServiceKey,
  newUser,
  policyChange,
  repetitions,
} from '../../iam/user_json.ts';
import { UserRefusedError } from '../../iam/user_refusals.ts';
import type { UserStore } from '../../iam/user_store.ts';
import { grantWarnings, userWarnings, type AccountMember } from '../../iam/user_warnings.ts';

const maxImportBytes = 4 * 1024 * 1024;
/** Limit for the warnings of an answer, and for the lines in an entry of the audit log. */
const maxLines = 100;

/**
 * Routes for users and keys that are created at run time; `openapi/users.ts` lists them. A secret is shown when its key
 * is created, and in an export that asks for it.
 */
export function userRoutes(options: AdminOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  const { users } = options;
  if (users === undefined) return app;

  app.get('/users', async (c) => c.json({ users: (await users.export()).map(describeUser) }));
  app.post('/users', async (c) => {
    const { account_id: accountId, policy, ...rest } = newUser.parse(await readJson(c));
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
  // This isn't a GET, so that the caller's key is read afresh and the audit log has the request.
  app.post('/users/export', async (c) => {
    const { secrets } = exportRequest.parse((await readJson(c)) ?? {});
    c.set('subject', { secrets });
    c.header('Cache-Control', 'no-store');
    return c.json({ version: 1, users: (await users.export({ secrets })).map(describeUser) });
  });
  app.post('/users/import', async (c) => {
    const {
      users: wanted,
      overwrite,
      dry_run: isDryRun,
    } = importRequest.parse(await readJson(c, maxImportBytes));
    const repeated = repetitions(wanted);
    if (repeated.length > 0) throw new ControlRefusedError('InvalidArgument', listProblems(repeated));
    const warnings = limited(importWarnings(wanted, { members: await users.members(), store: users }));
    const { skippedKeys, unchanged, ...changes } = await users.import(wanted, { overwrite, isDryRun });
    c.set('subject', { ...changes, widened: limited(changes.widened), isDryRun });
    return c.json({ ...changes, unchanged, skipped_keys: skippedKeys, dry_run: isDryRun, warnings });
  });
  app.delete('/users/:name', (c) => change(c, () => users.remove(named(c, 'name'))));
  app.post('/users/:name/policy', async (c) => {
    const { policy } = policyChange.parse(await readJson(c));
    await users.setPolicy(named(c, 'name'), policy);
    return c.json({ status: 'done', ...warningsField(grantWarnings(policy)) });
  });
  app.post('/users/:name/keys', async (c) => {
    refuseLimits(await readJson(c));
    return answerKey(c, await users.addKey(named(c, 'name')));
  });
  // Earlier versions ignore the body of the route above: they would answer it with a key that has no limits.
  app.post('/users/:name/service-keys', async (c) => {
    const terms = newServiceKey.parse(await readJson(c));
    c.set('subject', { terms });
    return answerKey(c, await users.addKey(named(c, 'name'), terms), grantWarnings(terms.policy ?? []));
  });
  app.get('/keys', async (c) => {
    const keys = (await users.export()).flatMap(({ name, keys: ofUser }) =>
      ofUser.map((key) => ({ ...describeKey(key), user: name, expired: users.hasExpired(key.terms) })),
    );
    return c.json({ keys });
  });
  app.post('/keys/:id/rotate', async (c) => {
    refuseLimits(await readJson(c));
    return answerKey(c, await users.rotateKey(named(c, 'id')));
  });
  app.post('/keys/:id/disable', (c) => change(c, () => users.setDisabled(named(c, 'id'), true)));
  app.post('/keys/:id/enable', (c) => change(c, () => users.setDisabled(named(c, 'id'), false)));
  app.delete('/keys/:id', (c) => change(c, () => users.removeKey(named(c, 'id'))));
  app.onError(answerRefusal);
  return app;
}

function named(c: Context<AdminEnv>, parameter: 'name' | 'id'): string {
  return fromPathParameter(c.req.param(parameter) ?? '');
}

/** Makes a change that needs no body. The body is read all the same, because that verifies the request. */
async function change(c: Context<AdminEnv>, apply: () => Promise<void>): Promise<Response> {
  await readJson(c);
  await apply();
  return c.json({ status: 'done' });
}

function answerKey(c: Context<AdminEnv>, key: NewKey, warnings: readonly string[] = []): Response {
  const { accessKeyId, secretAccessKey } = key;
  c.set('subject', { ...c.get('subject'), createdKey: accessKeyId });
  return c.json(
    { access_key_id: accessKeyId, secret_access_key: secretAccessKey, ...warningsField(warnings) },
    201,
  );
}

/** Refuses limits where they would be ignored, because the caller would take the new key for a limited one. */
function refuseLimits(body: unknown): void {
  if (typeof body !== 'object' || body === null || !('policy' in body || 'expires' in body)) return;
  throw new ControlRefusedError(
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

function warningsField(warnings: readonly string[]): object {
  return warnings.length === 0 ? {} : { warnings: limited(warnings) };
}

/** Returns the first lines. A generator doesn't compute the others. */
function limited(lines: Iterable<string>): string[] {
  const first = Iterator.from(lines)
    .take(maxLines + 1)
    .toArray();
  return first.length > maxLines ? first.with(maxLines, `only the first ${maxLines} are shown`) : first;
}

function answerRefusal(error: Error, c: Context): Response {
  if (error instanceof UserRefusedError) {
    const isMissing = error.code === 'NoSuchUser' || error.code === 'NoSuchKey';
    const status = isMissing ? 404 : error.code === 'InvalidArgument' ? 400 : 409;
    return c.json({ error: error.code, message: error.message }, status);
  }
  if (error instanceof z.ZodError) {
    return c.json({ error: 'InvalidArgument', message: listProblems(error.issues, describeIssue) }, 400);
  }
  if (error instanceof AuthError || error instanceof ControlRefusedError) {
    return c.json({ error: error.code, message: error.message }, 400);
  }
  if (error instanceof SealedSecretError)
    return c.json({ error: 'InvalidSecret', message: error.message }, 409);
  throw error;
}

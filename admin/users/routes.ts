import type { Context, Hono } from 'hono';
import { given } from '../../base/given.ts';
import { pastedCharacter } from '../../base/text/pasted_characters.ts';
import { importedDocumentWarnings } from '../../iam/store/documents.ts';
import type { NewKey } from '../../iam/store/key_pair.ts';
import { listProblems, UserRefusedError } from '../../iam/store/user_refusals.ts';
import type { ImportedUser, OtherEntities } from '../../iam/users/user_import.ts';
import type { UserStore } from '../../iam/users/user_store.ts';
import {
  grantWarnings,
  rightsWarnings,
  userWarnings,
  type AccountMember,
} from '../../iam/users/user_warnings.ts';
import { adminActor } from '../http/actor.ts';
import { done, Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { users as api, type NewKeyAnswer, type UserImport } from './api.ts';
import { describeExport, describeKey, describeUser, importedOthers, importedUser } from './user_json.ts';

/** Limit for the warnings of an answer, and for the lines in an entry of the audit log. */
const maxLines = 100;

export function userRoutes({ users, signIn }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (users === undefined) return router;

  const by = (c: Context<AdminEnv>, action: string): UserStore => users.by(adminActor(c, action));

  router.serve('GET /users', async () => ({
    users: (await Array.fromAsync(users.list())).map(describeUser),
  }));
  router.serve('POST /users', async ({ body: { account_id: accountId, policy, document, ...rest } }, c) => {
    const user = {
      ...rest,
      accountId,
      policy: policy ?? (document === undefined ? [{ bucket: '*', actions: ['s3:*'] }] : []),
    };
    c.set('subject', { user: user.name, accountId, admin: user.admin });
    const warnings = [...userWarnings([user], await users.members())];
    if (policy === undefined && document === undefined) {
      warnings.push(
        `user '${user.name}' was given no policy, so it may do everything in account '${accountId}'; ` +
          "to limit it, give it one with 's3d admin user policy'",
      );
    }
    const key = await by(c, 'user add').add({ ...user, policy: document ?? user.policy });
    return answerKey(c, key, [...warnings, ...rightsWarnings(document ?? [], signIn?.())]);
  });
  router.serve('POST /users/export', async ({ body: { secrets } }, c) => {
    c.set('subject', { secrets });
    c.header('Cache-Control', 'no-store');
    return describeExport(await users.export({ secrets }));
  });
  router.serve('POST /users/import', async ({ body }, c): Promise<UserImport> => {
    const { overwrite, dry_run: isDryRun } = body;
    const wanted = body.users.map(importedUser);
    const rest = { ...importedOthers(body), hasNamesPerAccount: body.version > 1 };
    refuseRepetitions(wanted, rest);
    const warnings = limited(importWarnings(wanted, { members: await users.members(), store: users, body }));
    const { created, replaced, widened, unchanged, skippedKeys, others } = await by(c, 'user import').import(
      wanted,
      {
        ...rest,
        overwrite,
        isDryRun,
      },
    );
    c.set('subject', { created, replaced, widened: limited(widened), isDryRun });
    return {
      created,
      replaced,
      widened,
      unchanged,
      skipped_keys: skippedKeys,
      dry_run: isDryRun,
      warnings: [...warnings, ...limited(importedDocumentWarnings({ ...rest, users: wanted }, signIn?.()))],
      ...(others.length > 0 && { others }),
    };
  });
  router.serve('DELETE /users/{name}', ({ path }, c) => done(by(c, 'user remove').remove(path.name)));
  router.serve('POST /users/{name}/policy', async ({ path, body: { policy = [], document } }, c) => {
    const others = await by(c, 'user policy').setPolicy(path.name, document ?? policy);
    return {
      status: 'done' as const,
      ...warningsField(rightsWarnings(document ?? policy, signIn?.())),
      ...(others.length > 0 && { other_policies: others }),
    };
  });
  for (const verb of ['disable', 'enable'] as const) {
    router.serve(`POST /users/{name}/${verb}`, ({ path }, c) =>
      done(by(c, `user ${verb}`).setUserDisabled(path.name, verb === 'disable')),
    );
    router.serve(`POST /keys/{id}/${verb}`, ({ path }, c) =>
      done(by(c, `key ${verb}`).setDisabled(path.id, verb === 'disable')),
    );
  }
  router.serve('POST /users/{name}/admin', ({ path, body: { admin } }, c) => {
    c.set('subject', { admin });
    return done(by(c, 'user admin').setAdmin(path.name, admin));
  });
  router.serve('POST /users/{name}/keys', async ({ path, body }, c) => {
    refuseLimits(body);
    return answerKey(c, await by(c, 'key add').addKey(path.name));
  });
  router.serve(
    'POST /users/{name}/service-keys',
    async ({ path, body: { expires, description, policy, document } }, c) => {
      const terms = given({ expiresMs: expires, description, policy: document ?? policy });
      c.set('subject', { terms });
      return answerKey(
        c,
        await by(c, 'key add').addKey(path.name, terms),
        rightsWarnings(terms.policy ?? [], signIn?.()),
      );
    },
  );
  router.serve('GET /keys', async () => ({
    keys: (await Array.fromAsync(users.list())).flatMap(({ name, accountId, keys }) =>
      keys.map((key) => ({
        ...describeKey(key),
        user: name,
        account_id: accountId,
        expired: users.hasExpired(key.terms),
      })),
    ),
  }));
  router.serve('POST /keys/{id}/rotate', async ({ path, body }, c) => {
    refuseLimits(body);
    return answerKey(c, await by(c, 'key rotate').rotateKey(path.id));
  });
  router.serve('DELETE /keys/{id}', ({ path }, c) => done(by(c, 'key remove').removeKey(path.id)));
  return router;
}

function answerKey(c: Context<AdminEnv>, key: NewKey, warnings: readonly string[] = []): NewKeyAnswer {
  c.set('subject', { ...c.get('subject'), createdKey: key.accessKeyId });
  return {
    access_key_id: key.accessKeyId,
    secret_access_key: key.secretAccessKey,
    ...warningsField(warnings),
  };
}

/** Refuses an import that has a name or an access key ID more than once. */
function refuseRepetitions(
  users: readonly ImportedUser[],
  { hasNamesPerAccount, ...others }: OtherEntities & { readonly hasNamesPerAccount: boolean },
): void {
  const seen = new Set<string>();
  const repeated = users
    .flatMap(({ name, accountId, keys }) => [
      `user '${hasNamesPerAccount ? `${accountId}:` : ''}${name}'`,
      ...keys.map((key) => `key '${key.accessKeyId}'`),
    ])
    .concat(
      Object.entries(others).flatMap(([list, all]) =>
        all.map(({ accountId, name }) => `'${accountId}:${name.toLowerCase()}' of the ${list}`),
      ),
    )
    .filter((name) => seen.size === seen.add(name).size)
    .map((name) => `${name} is there twice`);
  if (repeated.length > 0) throw new UserRefusedError('InvalidArgument', listProblems(repeated));
}

/** Refuses limits where they would be ignored, because the caller would take the new key for a limited one. */
function refuseLimits(body: unknown): void {
  if (
    typeof body !== 'object' ||
    body === null ||
    !['policy', 'document', 'expires'].some((field) => field in body)
  )
    return;
  throw new UserRefusedError(
    'InvalidArgument',
    'this route takes no policy and no expiry; POST /users/NAME/service-keys makes a key that has them',
  );
}

function* importWarnings(
  users: readonly ImportedUser[],
  {
    members,
    store,
    body,
  }: { readonly members: readonly AccountMember[]; readonly store: UserStore; readonly body: object },
): Generator<string> {
  for (const id of new Set(JSON.stringify(body).match(/\b(?:AIDA|AROA)[A-Z2-7]{17}\b/g)))
    yield `a policy names the ID ${id}, but imported users and roles get new IDs; put the new one into the policy`;
  yield* userWarnings(users, members);
  for (const { accessKeyId, secretAccessKey = '', terms } of users.flatMap(({ keys }) => keys)) {
    const pasted = pastedCharacter(secretAccessKey);
    if (pasted !== undefined) yield `the secret of key '${accessKeyId}' has ${pasted}`;
    for (const warning of grantWarnings(typeof terms?.policy === 'string' ? [] : (terms?.policy ?? [])))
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

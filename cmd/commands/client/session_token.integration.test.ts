import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { administrators } from '../../../admin/http/authenticate.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import type { Session, TokenSource } from '../../../iam/credentials/tokens.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import { alice } from '../../../s3/testing/harness.ts';
import { runInProcess } from '../testing/run_in_process.ts';

test("s3d admin works with the token of an administrator's login, and not with that of a key", async () => {
  const store = memoryDirectory({ configured: [alice] });
  const { credentials, sessions, users } = store;
  const [region, port, ignore] = ['us-east-1', await freePortBlock(), () => undefined];
  const server = await serveAdmin({
    ...{ host: '127.0.0.1', port, region, users },
    view: {},
    authenticate: administrators({ credentials, region, clock: Date.now }),
    mayReadMetrics: () => false,
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  } as unknown as Parameters<typeof serveAdmin>[0]);
  const home = await mkdtemp(join(tmpdir(), 's3d-token-'));
  onTestFinished(async () => {
    await server.close();
    await rm(home, { recursive: true });
  });
  const issue = (source: TokenSource): Session =>
    sessions.issue({ source, durationS: 900, actor: testActor });
  const run = (env: Record<string, string>) =>
    runInProcess(['admin', 'user', 'list', '-url', `http://127.0.0.1:${port}`], { HOME: home, ...env });
  const variables = ({ accessKeyId, secretAccessKey, token }: Session) => ({
    S3D_ACCESS_KEY_ID: accessKeyId,
    S3D_SECRET_ACCESS_KEY: secretAccessKey,
    S3D_SESSION_TOKEN: token,
  });

  const identity = {
    provider: 'corp',
    subject: 's',
    displayName: 'Sue',
    admin: true,
    policies: [],
    groups: [],
    context: {},
  };
  const login = variables(issue({ kind: 'external', accountId: alice.accountId, identity }));
  expect(await run(login)).toMatchObject({ code: 0, stderr: '' });
  const file = join(home, 'credentials');
  const lines = Object.entries(login).map(
    ([name, value]) => `${name.toLowerCase().replace('s3d', 'aws')} = ${value}`,
  );
  await writeFile(file, ['[default]', ...lines].join('\n'));
  expect(await run({ AWS_SHARED_CREDENTIALS_FILE: file, S3D_PROFILE: 'default' })).toMatchObject({
    code: 0,
    stderr: '',
  });
  expect((await run({ ...login, S3D_SESSION_TOKEN: 'damaged' })).stderr).toContain('token is malformed');
  expect((await run(variables(issue(sessions.keySource(alice))))).stderr).toContain('not an administrator');
});

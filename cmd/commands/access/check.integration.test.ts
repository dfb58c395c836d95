/** `s3d admin access check`, against an admin listener in this process. */
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { administrators } from '../../../admin/http/authenticate.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { editedByMc, movedByEarlierRelease } from '../../../auth/policy/testing/moved_policies.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { memoryDirectory } from '../../../iam/testing/memory_directory.ts';
import { alice, bob, openHarness } from '../../../s3/testing/harness.ts';
import { runInProcess } from '../testing/run_in_process.ts';

const region = 'us-east-1';

it('finds and closes a bucket that mc has opened, also in another account and on a later page', async () => {
  const { backend, ...s3 } = await openHarness();
  const owner = { id: bob.accountId, displayName: 'bob' };
  const create = (bucket: string, policy: string): Promise<unknown> =>
    backend.createBucket({ bucket, owner, region, settings: new Map([['policy', policy]]) });
  for (let i = 0; i < 100; i++) await create(`all${i}`, movedByEarlierRelease.replaceAll('docs', `all${i}`));
  await create('docs', editedByMc);
  const { credentials } = memoryDirectory({ configured: [{ ...alice, admin: true }] });
  const [port, ignore] = [await freePortBlock(), (): void => undefined];
  const none = { count: 0, listed: [] };
  let survey: object | undefined = { open: none, harmless: none };
  const server = await serveAdmin({
    ...{ host: '127.0.0.1', port, region, backend, view: {} },
    authenticate: administrators({ credentials, region, clock: Date.now }),
    mayReadMetrics: () => false,
    policySurvey: { run: async () => survey },
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  } as unknown as Parameters<typeof serveAdmin>[0]);
  onTestFinished(() => server.close());
  const url = `http://127.0.0.1:${port}`;
  const env = {
    HOME: tmpdir(),
    S3D_ACCESS_KEY_ID: alice.accessKeyId,
    S3D_SECRET_ACCESS_KEY: alice.secretAccessKey,
    AWS_ENDPOINT_URL: url,
  };
  const check = (...flags: string[]) =>
    runInProcess(['admin', 'access', 'check', ...flags, '-url', url], env);
  const status = async (target: string) => (await s3.send({ method: 'GET', target, as: null })).status;

  const { code, stdout } = await check();
  expect([code, stdout.match(/^\w+(?=:)/gm), await status('/docs')]).toEqual([1, ['docs'], 200]);
  expect((await check('-mend')).code).toBe(0);
  expect([await status('/docs'), await status('/all1?prefix=pub/')]).toEqual([403, 200]);
  expect((await check()).code).toBe(0);

  // A gateway of an earlier release has no survey of policies.
  survey = undefined;
  for (const flags of [[], ['-mend']]) {
    const unknown = await check(...flags);
    expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining('upgrade it')]);
  }
});

/** MinIO's admin API beside the other ways into the same store, with gateway threads. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateAccessKeyCommand,
  CreateUserCommand,
  IAMClient,
  ListAttachedUserPoliciesCommand,
} from '@aws-sdk/client-iam';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runS3d } from '../../harness/run_s3d.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';
import { prepare, run } from './script.ts';
import { startS3d } from './stores.ts';

const stack = new AsyncDisposableStack();
let store: Awaited<ReturnType<typeof startS3d>>;

beforeAll(async () => {
  store = await startS3d('distributed', stack);
  await prepare(store, {
    files: { 'a.json': '"an object"', 'long.json': { Id: 'x'.repeat(300_000) } },
    steps: [],
  });
});
afterAll(() => stack.disposeAsync());

async function mc(line: string): Promise<string> {
  return JSON.stringify((await run(store, { mc: line })).output);
}

it('shares its users with the IAM API, and logs no secret', async () => {
  const iam = new IAMClient({
    endpoint: store.url,
    region: testRegion,
    credentials: testKeys,
    maxAttempts: 1,
  });
  await mc('admin user add root ann a-secret-for-ann');
  await mc('admin policy attach root readwrite --user ann');
  const { AttachedPolicies } = await iam.send(new ListAttachedUserPoliciesCommand({ UserName: 'ann' }));
  expect(AttachedPolicies).toMatchObject([{ PolicyName: 'readwrite' }]);
  await iam.send(new CreateUserCommand({ UserName: 'bob' }));
  const { AccessKey } = await iam.send(new CreateAccessKeyCommand({ UserName: 'bob' }));
  expect(await mc('admin user list root')).toContain('"bob"');
  expect(await mc('admin user svcacct list root bob')).toContain(AccessKey?.AccessKeyId);
  await expect
    .poll(() => readFile(store.logFile, 'utf8'))
    .toContain('/minio/admin/v3/idp/builtin/policy/attach');
  expect(await readFile(store.logFile, 'utf8')).not.toContain('a-secret-for-ann');
});

it('exports and imports a disabled group', async () => {
  await mc('admin user add root cat a-secret-for-cat');
  await mc('admin group add root staff cat');
  await mc('admin group disable root staff');
  const admin = (...words: string[]) => runS3d(['admin', '-config', store.configFile, 'user', ...words]);
  const file = join(store.home, 'users.json');
  await admin('export', file);
  await mc('admin group enable root staff');
  expect(await admin('import', file, '-overwrite')).toMatchObject({ code: 0 });
  expect(await mc('admin group info root staff')).toContain('"groupStatus":"disabled"');
});

it('refuses long bodies and unsigned requests, and names a command for what it lacks', async () => {
  expect(await mc('admin policy create root long long.json')).toContain('EntityTooLarge');
  expect((await fetch(`${store.url}/minio/admin/v3/list-users`)).status).toBe(403);
  expect(await mc('admin config get root region')).toContain("Use 's3d admin config'");
});

it('keeps serving a bucket named minio, and the admin API beside it', async () => {
  await mc('mb root/minio');
  await mc('cp a.json root/minio/admin/v3/groups');
  expect(await mc('cat root/minio/admin/v3/groups')).toBe('["an object"]');
  expect((await run(store, { python: ['group_list()'] })).output).toMatchObject([
    { answer: expect.any(Array) as unknown },
  ]);
});

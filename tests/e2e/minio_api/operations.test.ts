/** What mc sets up in s3d really works, shows in `s3d admin`, and passes the same guards. */
import { randomBytes } from 'node:crypto';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startSource } from '../../harness/migration/sources.ts';
import { remoteFlags } from '../../harness/remote_flags.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { otherKeys } from '../../harness/test_config.ts';
import { prepare, run, type Side } from './script.ts';
import { startS3d } from './stores.ts';

const patiently = { timeout: 120_000, interval: 300 };
const slow = { timeout: 400_000 };
const content = randomBytes(200_000);
const stack = new AsyncDisposableStack();
let stores: Record<'filesystem' | 'distributed', Awaited<ReturnType<typeof startS3d>>> & { minio: Side };

beforeAll(async () => {
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 's3d-mc-'))).path;
  const extra = '[lifecycle]\ndebug_day = "1s"';
  stores = {
    minio: { ...stack.use(await startSource('minio')), home },
    filesystem: await startS3d('filesystem', stack, extra),
    distributed: await startS3d('distributed', stack, extra),
  };
  for (const side of Object.values(stores)) {
    await prepare(side, { steps: [] });
    await writeFile(join(side.home, 'file'), content);
  }
}, 300_000);
afterAll(() => stack.disposeAsync());

async function mc(side: Side, command: string): Promise<unknown[]> {
  const { hasFailed, output } = await run(side, { mc: command });
  if (hasFailed) throw new Error(JSON.stringify(output));
  return output;
}

function admin({ configFile }: { configFile: string }, words: string, ...more: string[]): Promise<string> {
  return s3dOutput(['admin', ...words.split(' '), ...more, '-config', configFile]);
}

function urlOf({ url, keys }: Side, bucket: string, secret = keys.secretAccessKey): string {
  return `${url.replace('//', `//${keys.accessKeyId}:${secret}@`)}/${bucket}`;
}

async function expectContent(side: Side, path: string): Promise<void> {
  await mc(side, `cp root/${path} copy`);
  expect((await readFile(join(side.home, 'copy'))).equals(content)).toBe(true);
}

describe.each([
  ['filesystem', 'minio'],
  ['distributed', 'filesystem'],
] as const)('from %s to %s', (from, to) => {
  it('replicates with the default flags, and says that it leaves out deletions', slow, async () => {
    const [near, far] = [stores[from], stores[to]];
    await mc(near, 'mb --with-versioning root/photos');
    await mc(far, 'mb --with-versioning root/copies');
    await mc(near, 'cp file root/photos/old');
    await mc(near, `replicate add root/photos --id all --remote-bucket ${urlOf(far, 'copies')}`);
    const wrongKey = `--remote-bucket ${urlOf(far, 'copies', 'a-mistyped-secret')}`;
    await expect(mc(near, `replicate update root/photos --id all ${wrongKey}`)).rejects.toThrow(
      'secret is wrong',
    );
    await mc(near, 'cp file root/photos/new');
    await expect.poll(() => mc(far, 'ls root/copies'), patiently).toHaveLength(2);
    await expectContent(far, 'copies/old');
    await expect
      .poll(() => mc(near, 'replicate status root/photos'), patiently)
      .toMatchObject([
        {
          replicationstats: { currStats: { queued: { curr: { count: 0 } } } },
          remoteTargets: [{ isOnline: true }],
        },
      ]);
    expect(await mc(near, 'replicate ls root/photos')).toMatchObject([
      { rule: { DeleteReplication: { Status: 'Disabled' } } },
    ]);
    await mc(near, 'replicate update root/photos --id all --replicate delete,delete-marker,existing-objects');
    expect(await mc(near, 'replicate ls root/photos')).toMatchObject([
      { rule: { DeleteReplication: { Status: 'Enabled' } } },
    ]);
    expect(await admin(near, 'replication status')).toMatch(/photos.*mc-photos-.*copies/);

    await mc(far, 'version suspend root/copies');
    await mc(near, 'cp file root/photos/late');
    expect(await mc(near, 'replicate status root/photos')).toMatchObject([
      { remoteTargets: [{ isOnline: false }] },
    ]);
    await mc(near, 'replicate rm root/photos --all --force');
    const log = await readFile(near.logFile, 'utf8');
    expect(log).toContain("doesn't replicate deletions of versions");
    expect(log).not.toContain(far.keys.secretAccessKey);
  });

  it('moves objects to a tier, which then stays', slow, async () => {
    const [near, far] = [stores[from], stores[to]];
    await mc(near, 'mb root/logs');
    await mc(far, 'mb root/cold');
    const key = `--access-key ${far.keys.accessKeyId} --secret-key`;
    await mc(
      near,
      `ilm tier add minio root COLD --endpoint ${far.url} --bucket cold ${key} ${far.keys.secretAccessKey}`,
    );
    await expect(mc(near, `ilm tier update root COLD ${key} a-mistyped-secret`)).rejects.toThrow(
      'secret is wrong',
    );
    await mc(near, 'cp file root/logs/day');
    await mc(near, 'ilm rule add root/logs --transition-tier COLD --transition-days 0');
    await expect.poll(() => mc(near, 'ls root/logs'), patiently).toMatchObject([{ storageClass: 'COLD' }]);
    await expectContent(near, 'logs/day');
    await mc(near, 'ilm tier check root COLD');
    expect(await mc(near, 'ilm tier info root')).toMatchObject([
      { tiers: [{ Name: 'COLD', Stats: { totalSize: content.length, numVersions: 1 } }] },
    ]);
    expect(await admin(near, 'tier list')).toMatch(/COLD +mc-minio-COLD-\w+ +cold\/ +active +1 /);
    await expect(mc(near, 'ilm tier rm root COLD')).rejects.toThrow('still holds content');

    await mc(far, 'rm --recursive --force root/cold');
    await expect(mc(near, 'ilm tier check root COLD')).rejects.toThrow('XMinioAdminTierBackendInvalid');
  });
});

it('refuses what it would not do, and keeps no remote of a refused target or tier', slow, async () => {
  const { filesystem: near, minio: far } = stores;
  await mc(near, 'mb --with-versioning root/refused');
  await mc(far, 'mb root/unversioned');
  const add = 'replicate add root/refused --remote-bucket';
  const tier = `--endpoint $URL --access-key $ROOT --secret-key ${near.keys.secretAccessKey} --bucket refused`;
  for (const [command, message] of [
    [`${add} root/refused`, 'is the source bucket itself'],
    [`${add} ${urlOf(far, 'unversioned')}`, 'needs versioning'],
    [`${add} ${urlOf(far, 'missing')}`, 'create the bucket'],
    [`${add} root/other --sync`, 'leave out --sync'],
    [`${add} root/other --healthcheck-seconds 5`, 'once a minute'],
    [`${add} root/other --path off`, 'leave out --path'],
    [`ilm tier add s3 root REFUSED ${tier} --storage-class STANDARD_IA`, 'leave out --storage-class'],
    [`ilm tier add s3 root REFUSED ${tier} --prefix a/../b`, 'the prefix must be'],
    [`ilm tier add s3 root REFUSED ${tier.replace('$URL', `file://${near.home}`)}`, 'the endpoint must'],
    [`ilm tier add s3 root STANDARD ${tier}`, 'there is a storage class'],
  ] as const)
    await expect(mc(near, command), command).rejects.toThrow(message);
  expect(await admin(near, 'remote list')).not.toMatch(/refused|STANDARD/i);
  for (const command of ['quota info root/refused', 'ilm tier ls root', `${add} root/other`])
    await expect(mc({ ...near, keys: otherKeys }, command), command).rejects.toThrow('AccessDenied');
});

it(
  "uses an administrator's remote, shows its tiers, and changes nothing that others share",
  slow,
  async () => {
    const { distributed: near, minio: far } = stores;
    await mc(near, 'mb --with-versioning root/shared');
    await mc(far, 'mb --with-versioning root/shared root/shared-cold');
    await admin(near, 'remote add west', ...(await remoteFlags({ directory: near.home }, far)));
    await admin(near, 'tier add WEST -remote west -bucket shared-cold');
    expect(JSON.stringify(await mc(near, 'ilm tier ls root'))).toMatch(/"WEST".*?"SecretKey":"REDACTED"/);
    const add = `replicate add root/shared --remote-bucket ${urlOf(far, 'shared')}`;
    await expect(mc(near, `${add} --bandwidth 1G`)).rejects.toThrow('also used by the tier WEST');
    await mc(near, add);
    expect(await mc(near, 'replicate ls root/shared')).toMatchObject([
      { rule: { Destination: { Bucket: 'arn:minio:replication::west:shared' } } },
    ]);
    const second = 'replicate add root/shared --priority 2 --remote-bucket root/other';
    await expect(mc(near, second)).rejects.toThrow('one endpoint and one key');
    await mc(near, 'replicate rm root/shared --all --force');
    await mc(near, 'ilm tier rm root WEST');
    expect(await admin(near, 'remote list')).toContain('west');
  },
);

it('shows drives and usage, and enforces a quota beside a limit of objects', slow, async () => {
  const near = stores.distributed;
  await mc(near, 'mb root/limited');
  await admin(near, 'bucket quota limited -max-objects 7');
  await mc(near, 'quota set root/limited --size 300KB');
  await mc(near, 'cp file root/limited/first');
  await expect(mc(near, 'cp file root/limited/second')).rejects.toThrow('Quota');
  await mc(near, 'quota clear root/limited');
  expect(JSON.parse(await admin(near, 'bucket quota limited -json'))).toMatchObject({
    max_bytes: null,
    max_objects: 7,
  });
  expect(await mc(near, 'stat root/limited')).toMatchObject([
    { Usage: { size: content.length, objectsCount: 1 } },
  ]);
  const ok = { state: 'ok' };
  expect(await mc(near, 'admin info root')).toMatchObject([
    {
      info: {
        mode: 'online',
        backend: { onlineDisks: 3, offlineDisks: 0, standardSCParity: 1 },
        servers: [{ state: 'online', endpoint: '$HOST', drives: [ok, ok, ok] }],
      },
    },
  ]);
  const { output } = await run(stores.filesystem, { python: ['info()', 'get_data_usage_info()'] });
  expect(output).toMatchObject([
    { answer: { servers: [{ drives: [ok] }] } },
    { answer: { bucketsUsageInfo: {} } },
  ]);
});

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { FolderServer } from '../harness/folder_server.ts';

const dayMs = 24 * 3_600_000;
const offMs = 10 * dayMs;
const preload = fileURLToPath(new URL('../harness/shifted_clock_preload.ts', import.meta.url));
const later = { NODE_OPTIONS: `--import ${preload}`, S3D_TEST_CLOCK_OFFSET_MS: String(offMs) };
const Bucket = 'vault';

test.each(['data', 'd{1...3}'])(
  'a store in %s that was off for ten days says so, until somebody on its host confirms the time',
  async (folders) => {
    await using server = await FolderServer.create();
    await writeFile(server.path('extra.toml'), `gateways = ${folders === 'data' ? 2 : 1}\n`);
    server.env = { ...server.env, S3D_EXTRA_CONFIG: server.path('extra.toml') };
    await server.start([folders]);
    await server.client().createBucket({ Bucket, ObjectLockEnabledForBucket: true });
    const lock = async (Key: string, days: number): Promise<() => Promise<string>> => {
      const { VersionId } = await server.client().putObject({
        ...{ Bucket, Key, Body: Key, ObjectLockMode: 'COMPLIANCE' },
        ObjectLockRetainUntilDate: new Date(Date.now() + days * dayMs),
      });
      return async () => {
        const client = server.client();
        client.config.systemClockOffset = offMs;
        return client.deleteObject({ Bucket, Key, VersionId }).then(() => 'deleted', String);
      };
    };
    const [deleteEnded, deleteLocked] = [await lock('ended', 5), await lock('locked', 11)];

    await server.start([folders], later);
    const health = await server.run(['admin', 'health'], later);
    expect(health.code).not.toBe(0);
    expect(health.stdout).toMatch(/own clock is (?:10d|9d 23h) behind .*s3d admin clock confirm/);
    expect((await server.run(['admin', 'clock', 'confirm'], later)).stderr).toContain('-yes confirms it');
    // With the key alone, the command leaves its file where the server doesn't look.
    await mkdir(server.path('elsewhere'));
    const afar = await server.run(['admin', 'clock', 'confirm', '-yes', '-base-path', 'elsewhere'], later);
    expect(afar.stderr).toContain("a key alone can't confirm the time");
    expect(await deleteEnded()).toMatch(/AccessDenied|InvalidRequest/);

    const confirmed = await server.run(['admin', 'clock', 'confirm', '-yes'], later);
    expect(confirmed, confirmed.stderr).toMatchObject({ code: 0 });
    await expect.poll(deleteEnded, { timeout: 60_000 }).toBe('deleted');
    expect(await deleteLocked()).toMatch(/AccessDenied|InvalidRequest/);
    expect(await readFile(server.path('log'), 'utf8')).toMatch(/"audit":.*clock\/confirm.*"to":"20/);
    await server.stop('SIGKILL');
    await server.start([folders], later);
    expect((await server.run(['admin', 'health'], later)).stdout).not.toContain('own clock');
  },
);

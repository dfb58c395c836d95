import { appendFile, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { openRecoveryFiles, readRecoveryFile } from '../../../server/recovery_file/sealed_file.ts';
import { ServerProcess } from '../../../tests/harness/server_process.ts';
import { runInProcess } from '../testing/run_in_process.ts';

test(
  'a running store seals its edited config, takes a new key, and backs itself up',
  { timeout: 120_000 },
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 's3d-recovery-key-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const at = (name: string): string => join(folder, name);
    const config = ['-config', at('s3d.toml')];
    const s3d = (line: string, ...more: string[]) => runInProcess([...line.split(' '), ...more, ...config]);
    const disks = ['a', 'b', 'c'].map(at);
    for (const disk of disks) await mkdir(disk);
    const open = async ({ stdout }: { readonly stdout: string }) => {
      const files = await Promise.all(disks.map((disk) => readRecoveryFile(join(disk, 'shards'))));
      return openRecoveryFiles(
        files.filter((file) => file !== undefined),
        /^Recovery key: (.*)/m.exec(stdout)?.[1] ?? '',
      );
    };
    const first = await s3d(
      `init -port ${await freePortBlock()}`,
      '-disks',
      disks.join(),
      '-base-path',
      at('data'),
    );
    await mkdir(at('backups'));
    await appendFile(at('s3d.toml'), '[backup]\npath = "../backups" # edited\n');
    const server = await ServerProcess.start({ name: 's3d', args: config, logFile: at('log') });
    onTestFinished(async () => {
      await server.kill('SIGTERM');
    });

    await vi.waitFor(
      async () => expect(await s3d('admin recovery-key status')).toMatchObject({ code: 0 }),
      30_000,
    );
    expect((await open(first)).contents.config.text).toContain('# edited');
    expect((await s3d('admin recovery-key new')).output).toContain('add -replace');
    const second = await s3d('admin recovery-key new -replace');
    expect(second.output).toContain('each disk has a current recovery file');
    await open(second);
    await expect(open(first)).rejects.toThrow('a newer key has replaced it');
    await vi.waitFor(async () => {
      const [name = ''] = await readdir(at('backups'));
      expect((await s3d('admin db verify', at(`backups/${name}`))).output).toContain('.backup is sound');
    }, 30_000);
    await vi.waitFor(
      async () =>
        expect(JSON.parse((await s3d('admin health -json')).stdout)).toMatchObject({
          healthy: true,
        }),
      30_000,
    );
  },
);

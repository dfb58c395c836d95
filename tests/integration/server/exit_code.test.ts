import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { canMountDisks, Disk } from '../../harness/disks.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import { openIdentity } from '../../../server/certificates/cluster_identity.ts';
import { openStampedStore } from '../../../server/shard_host/shard_nodes.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { openDistributedBackend } from '../../../server/embed.ts';
import { exitCodeOfServer } from '../../../server/process/start_failure.ts';

vi.setConfig({ testTimeout: 120_000 });

async function newConfig(nodes: 0 | 1, extra = ''): Promise<TestConfig> {
  const config = await writeTestConfig({ nodes, databases: nodes, rs: { data: 1, parity: 0 }, extra });
  onTestFinished(() => config.remove());
  return config;
}

async function identityOf({ file }: TestConfig): ReturnType<typeof openIdentity> {
  return openIdentity(parseFlags([], {}), await loadConfig(file), { make: true });
}

/** Returns the exit code and the message with which a server ends if this step of its start fails. */
function endOf(step: Promise<unknown>): Promise<string> {
  return step.then(
    () => 'it did not fail',
    (error: unknown) => `${exitCodeOfServer(error)} ${String(error)}`,
  );
}

test("a bucket's directory that isn't mounted yet ends the process with 75", async () => {
  const { file, directory } = await newConfig(0);
  await appendFile(file, `\n[[buckets]]\nname = "photos"\npathname = "${join(directory, 'late')}"\n`);
  const { code, stderr } = await runS3d(['-config', file]);
  expect([code, stderr]).toEqual([75, expect.stringContaining('make or mount it')]);
});

test.each([
  ['whose key service is down', '["sh", "-c", "exit 2"]', /^75 .*failed with exit code 2/],
  ["that doesn't exist", '["./no-such-program"]', /^78 .*can't be run/],
])('a key command %s', async (_, command, end) => {
  const { file } = await newConfig(1, `[encryption]\nkey_command = ${command}`);
  expect(await endOf(openDistributedBackend({ configFile: file, logger: quietLogger }))).toMatch(end);
});

test("a lock that is still held passes, but another node's directory doesn't", async () => {
  const { basePath } = await newConfig(0);
  const stamp = { clusterId: '0123456789abcdef', nodeId: 0 };
  const store = await openStampedStore(basePath, stamp);
  const locked = await endOf(openStampedStore(basePath, stamp));
  await store.close();
  expect(locked).toMatch(/^75 .*in use/);
  expect(await endOf(openStampedStore(basePath, { ...stamp, nodeId: 1 }))).toMatch(/^78 .*belongs to node 0/);
});

test("a clock that isn't set yet passes, but an expired certificate doesn't", async () => {
  const identity = await identityOf(await newConfig(0));
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(0);
  expect(await endOf(identity.certificate('127.0.0.1'))).toMatch(/^75 .*is valid only from/);
  vi.setSystemTime('2200-01-01');
  expect(await endOf(identity.certificate('127.0.0.1'))).toMatch(/^78 .*expired/);
});

test.runIf(canMountDisks)('a disk without room for the certificates passes', async () => {
  const config = await newConfig(0);
  const disk = await Disk.mount(config.basePath);
  onTestFinished(() => disk.close());
  await disk.fill();
  expect(await endOf(identityOf(config))).toMatch(/^75 .*ENOSPC/);
});

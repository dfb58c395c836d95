import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

/** Runs `s3d` to its end. */
const s3d = (...args: readonly string[]) => runS3d(args);

describe('a node with require_mark', { timeout: 400_000 }, () => {
  let config: TestConfig;
  let disk: string;
  beforeAll(async () => {
    config = await writeTestConfig({ nodes: 5, databases: 1 });
    disk = join(config.basePath, 'shards/node-2');
    const text = await readFile(config.file, 'utf8');
    await writeFile(config.file, text.replace('path = "shards/node-2/"', '$&\nrequire_mark = true'));
    await runInProcess(['certs', '-config', config.file]);
  }, 60_000);
  afterEach(() => rm(join(config.basePath, 'shards'), { recursive: true, force: true }));
  afterAll(() => config.remove());

  const start = (file = config.file): readonly string[] => [
    '-backend',
    'distributed',
    '-config',
    file,
    '-node',
    '2',
  ];
  const format = (node: number): readonly string[] => [
    'format',
    '-config',
    config.file,
    '-node',
    String(node),
  ];

  /** Starts the node and ends it when its store is open, since it would wait for a database that doesn't run. */
  async function opens(file = config.file): Promise<boolean> {
    const logFile = join(config.directory, 'log');
    const readyLine = /(shard store is open)/;
    const node = await ServerProcess.start({ name: 'node-2', args: start(file), logFile, readyLine });
    await node.kill('SIGTERM');
    return node.url === 'shard store is open';
  }

  test('does not start where its disk is missing, and writes nothing there', async () => {
    const refusal = new RegExp(
      `^s3d: ${disk} has no mark, and require_mark of \\[\\[nodes\\]\\] id 2 asks for one; mount the node's disk, or mark a new disk with '\\S*s3d format -node 2 -config ${config.file}'\\n$`,
    );
    const refused = await s3d(...start());
    expect(refused.stderr).toMatch(refusal);
    expect(refused.code).toBe(75);
    expect(existsSync(disk)).toBe(false);
    await mkdir(disk, { recursive: true });
    // The same holds when one process runs all nodes.
    const all = await s3d('-backend', 'distributed', '-config', config.file);
    expect(all.stderr).toMatch(refusal);
    expect(all.code).toBe(75);
    expect(await readdir(disk)).toEqual([]);
  });

  test('starts once its disk is formatted, which may be done twice', async () => {
    const isOnSystemDisk = (await stat(config.directory)).dev === (await stat('/')).dev;
    for (const _ of [1, 2]) {
      const { code, stdout } = await s3d(...format(2));
      expect(code).toBe(0);
      expect(stdout).toContain(`${disk} belongs to node 2 of cluster`);
      expect(stdout.includes('is on the system disk')).toBe(isOnSystemDisk);
    }
    expect(await opens()).toBe(true);
  });

  test('starts on the directory that it used before the key was set', async () => {
    const before = `${config.file}.before`;
    const text = await readFile(config.file, 'utf8');
    await writeFile(before, text.replace('require_mark = true', ''));
    expect(await opens(before)).toBe(true);
    expect(await opens()).toBe(true);
  });

  test('refuses the disk of another node, and so does format', async () => {
    expect((await s3d(...format(1))).stdout).toMatch(/^\S+node-1 belongs to node 1 of cluster \S+\n$/);
    await rename(join(config.basePath, 'shards/node-1'), disk);
    for (const args of [start(), format(2)]) {
      const { code, stderr } = await s3d(...args);
      expect(stderr).toMatch(/^s3d: \S+node-2 belongs to node 1 of cluster \S+ this is node 2 of [^\n]*\n$/);
      expect(code).toBe(78);
    }
  });
});

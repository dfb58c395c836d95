import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { parseFlags } from './flags.ts';
import { loadConfig } from './load.ts';

const nodes = '[rs]\ndata = 1\nparity = 0\n[[nodes]]\nid = 0\nhost = "127.0.0.1"\nport = 9990\npath = "n0"\n';

describe('the backend', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-backend-type-'));
  });
  afterEach(async () => {
    await rm(directory, { recursive: true });
  });

  /** Returns the backend that this text and these flags select. */
  async function backendOf(text: string, ...argv: readonly string[]): Promise<string> {
    const file = join(directory, 'c.toml');
    await writeFile(file, `version = "1.0"\nbase_path = "${join(directory, 'data')}"\n${text}`);
    return (await loadConfig(file, parseFlags(argv, {}))).backend;
  }

  test('is the one that the config names, or that its [[nodes]] imply', async () => {
    expect(await backendOf('')).toBe('filesystem');
    expect(await backendOf('backend = "distributed"')).toBe('distributed');
    expect(await backendOf(nodes)).toBe('distributed');
    expect(await backendOf(`backend = "filesystem"\n${nodes}`)).toBe('filesystem');
  });

  test('follows -backend, unless the config contradicts it', async () => {
    expect(await backendOf('', '-backend', 'distributed')).toBe('distributed');
    expect(await backendOf(nodes, '-backend', 'filesystem')).toBe('filesystem');
    await expect(backendOf('backend = "distributed"', '-backend', 'filesystem')).rejects.toThrow(
      'c.toml has backend = "distributed"',
    );
  });

  test('stays the one that has a store, if an earlier version made it with this config', async () => {
    await mkdir(join(directory, 'data/state'), { recursive: true });
    expect(await backendOf(nodes)).toBe('filesystem');
    expect(await backendOf(`backend = "distributed"\n${nodes}`)).toBe('distributed');
    expect(await backendOf(nodes, '-node', '0')).toBe('distributed');
  });
});

import { randomBytes } from 'node:crypto';
import { appendFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import type { CodeStatus } from '../../admin/code/api.ts';
import { sleep } from '../../base/time/clock.ts';
import { InitStore, type InitHost } from './init_store.ts';
import { s3dOutput } from './run_s3d.ts';

export const patience = { timeout: 150_000, interval: 500 };

/** Starts a store of `s3d init -disks` with one disk, or one of plain `s3d init`, with some objects. Its disks are folders. */
export async function oneDisk(options?: { readonly isPlain: boolean }) {
  const directory = await mkdtemp(join(tmpdir(), 's3d-growth-'));
  const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: 1 });
  onTestFinished(async ({ task }) => {
    await store.close();
    if (task.result?.state !== 'fail') await rm(directory, { recursive: true });
  });
  await store.init(options);
  const host = store.hosts[0]!;
  // A recode and a removal wait for the end of the epochs before them.
  await appendFile(join(host.folder, 'config/server.toml'), '\n[gc]\nepoch = "4s"\n');
  await store.start();
  const objects: Buffer[] = [];
  const write = async (at = host): Promise<void> => {
    const body = randomBytes(objects.length % 3 === 0 ? 100 : 50_000);
    const { status } = await store.caller(at).call({ method: 'PUT', path: `/data/${objects.length}`, body });
    expect(status).toBe(200);
    objects.push(body);
  };
  const read = async (at: number, from = host): Promise<void> => {
    const { status, body } = await store.caller(from).call({ method: 'GET', path: `/data/${at}` });
    expect([status, body.equals(objects[at]!)]).toEqual([200, true]);
  };
  const admin = async <T>(path: string): Promise<T> =>
    JSON.parse(String((await store.caller(host, 'admin').call({ method: 'GET', path })).body)) as T;
  await store.caller(host).call({ method: 'PUT', path: '/data' });
  while (objects.length < 12) await write();
  return {
    ...{ store, host, write },
    s3d: (...args: string[]) => s3dOutput(args, { cwd: host.folder }),
    health: () => admin<Health>('/health'),
    code: () => admin<CodeStatus>('/code'),
    readAll: async (from?: InitHost) => {
      for (const at of objects.keys()) await read(at, from);
    },
    newDisks: async (...names: string[]) => {
      const paths = names.map((name) => join(directory, name));
      for (const path of paths) await mkdir(path);
      return paths;
    },
    underLoad: async (work: () => Promise<void>) => {
      const done = new AbortController();
      const load = async (): Promise<void> => {
        for (let turn = 0; !done.signal.aborted; turn++) {
          await (turn % 4 === 0 ? write() : read(turn % objects.length));
          await sleep(100);
        }
      };
      await Promise.all([load(), work().finally(() => done.abort())]);
    },
  };
}

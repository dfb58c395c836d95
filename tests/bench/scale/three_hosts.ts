/** Real processes for three hosts with four disks and a database replica each, and what a lost disk costs them. */
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { cp, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inSlices } from '../../../base/async/in_slices.ts';
import { BaseCluster } from '../../harness/base_cluster.ts';
import { clusterStatus } from '../../harness/cluster_status.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import type { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, type TestConfig } from '../../harness/test_config.ts';
import { cpuSeconds } from '../process_cpu.ts';

export const disks = 12;
/** Long enough that a process which starts after the others isn't taken for lost. */
const downAfterMs = 4000;
const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const;
const sampleMs = 50;
const calmSeconds = 8;
const longestWaitMs = 120_000;

/** The rebuild of one disk, from the moment at which it has been gone for `down_after` to its last shard. */
export interface Rebuild {
  readonly shards: number;
  readonly bytes: number;
  /** By `performance.now`. */
  readonly lostMs: number;
  readonly decidedMs: number;
  readonly cpuMs: number;
  /** Part of `cpuMs` that the processes would have used without any work, mostly for heartbeats. */
  readonly idleCpuMs: number;
  readonly wallMs: number;
  /** Includes the time in which the processes notice that the disk is gone. */
  readonly firstShardMs: number;
  /** Share of the objects that the busiest gateway has rebuilt. */
  readonly largestShare: number;
}

export class ThreeHosts extends BaseCluster {
  readonly #config: Pick<TestConfig, 'file' | 'basePath' | 'port'>;
  readonly #hostsFile: string;
  #servers: readonly ServerProcess[] = [];
  #callers: readonly S3Caller[] = [];
  #hasLost = false;

  /** @param config has twelve nodes and three databases */
  constructor(config: Pick<TestConfig, 'file' | 'basePath' | 'port'>) {
    super({ basePath: config.basePath, logDirectory: join(dirname(config.file), 'logs') });
    this.#config = config;
    this.#hostsFile = join(dirname(config.file), 'three_hosts.toml');
  }

  /**
   * Starts the processes on a copy of the store in `from`, or on a new store.
   * @param setup a transport driver for three processes, or `one-process` for all disks in one
   */
  async start(setup: string, from?: string): Promise<void> {
    const { basePath, port } = this.#config;
    await rm(basePath, { recursive: true, force: true });
    if (from !== undefined) await cp(from, basePath, { recursive: true });
    const file = this.#hostsFile;
    await this.#writeConfig(setup === 'one-process' ? 'auto' : setup);
    await this.prepare(file);
    this.#hasLost = false;
    const roles = setup === 'one-process' ? [[]] : hosts.map((host) => ['-node-host', host]);
    this.#servers = await Promise.all(
      roles.map((role, at) => {
        const args = ['-backend', 'distributed', '-config', file, '-port', String(port + at), ...role];
        return this.startProcess(`host-${at}`, { args });
      }),
    );
    const client = { host: hosts[0], ca: this.ca, region: testRegion, ...testKeys };
    this.#callers = roles.map((_, at) => new S3Caller({ ...client, port: port + at }));
    const endMs = performance.now() + longestWaitMs;
    while ((await this.#shardCounts()).includes(null)) {
      assert(performance.now() < endMs, `not all nodes answer; see ${this.logFileOf('host-0')}`);
      await sleep(200);
    }
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    for (const caller of this.#callers) caller.close();
    await Promise.all(this.#servers.map((server) => server.kill(signal)));
  }

  /** Makes a bucket with objects that are named by their numbers. */
  async fill(bucket: string, { count, sizeBytes }: { count: number; sizeBytes: number }): Promise<void> {
    await this.#call({ method: 'PUT', path: `/${bucket}` });
    const body = randomBytes(sizeBytes);
    const paths = Array.from({ length: count }, (_, i) => `/${bucket}/${i}`);
    await inSlices(paths, sizeBytes < 1e6 ? 32 : 4, (path) => this.#call({ method: 'PUT', path, body }));
  }

  /** Reads random objects, one at a time, until the signal aborts. Returns when each GET began and how long it took. */
  async read(
    of: { bucket: string; count: number },
    until: AbortSignal,
  ): Promise<{ atMs: number; ms: number }[]> {
    const gets = [];
    while (!until.aborted) {
      const atMs = performance.now();
      await this.#call({ method: 'GET', path: `/${of.bucket}/${randomInt(of.count)}` });
      gets.push({ atMs, ms: performance.now() - atMs });
      await sleep(2);
    }
    return gets;
  }

  /** Sets `[repair] disk_rate` in the running processes. */
  async limitRate(rate: string): Promise<void> {
    const setting = `repair.disk_rate=${rate}`;
    const { code, stderr } = await runS3d(['admin', 'config', 'set', setting, '-config', this.#hostsFile]);
    assert(code === 0, stderr);
  }

  /**
   * Takes a disk away, and waits until the others have its shards.
   * @param mostMs ends the measurement of a slow rebuild early; then `shards` isn't what was rebuilt
   */
  async lose(disk: number, mostMs = Infinity): Promise<Rebuild> {
    const before = await this.#shardCounts();
    const workBefore = await this.#work();
    const shards = before[disk] ?? 0;
    const wanted = sum(before);
    assert(sum(workBefore) === 0 || this.#hasLost, 'shards were rebuilt too early: the machine is too busy');
    this.#hasLost = true;
    const idleShare = await this.#idleShare();
    const lostMs = performance.now();
    await rename(this.#diskPath(disk), `${this.#diskPath(disk)}.lost`);
    await sleep(downAfterMs);
    const start = await this.#sample();
    let [first, last, asked] = [start, start, start];
    // The sizes of the logs show the progress, because asking the processes would add to their CPU time.
    while (last.atMs - start.atMs < mostMs) {
      await sleep(sampleMs);
      const now = await this.#sample();
      assert(
        now.atMs - start.atMs < longestWaitMs,
        `the rebuild doesn't end; see ${this.logFileOf('host-0')}`,
      );
      if (now.bytes !== last.bytes) {
        if (first === start) first = now;
        // The metadata follows the last shards.
        await sleep(sampleMs);
        last = await this.#sample();
      } else if (last !== start && now.atMs - Math.max(last.atMs, asked.atMs) > 1000) {
        asked = now;
        if (sum((await this.#shardCounts()).with(disk, 0)) >= wanted) break;
      }
    }
    const work = (await this.#work()).map((done, at) => done - (workBefore[at] ?? 0));
    return {
      shards,
      bytes: last.bytes - start.bytes,
      cpuMs: last.cpuMs - start.cpuMs,
      idleCpuMs: idleShare * (last.atMs - start.atMs),
      wallMs: last.atMs - start.atMs,
      firstShardMs: first.atMs - start.atMs,
      largestShare: Math.max(...work) / sum(work),
      lostMs,
      decidedMs: start.atMs,
    };
  }

  /** Returns the share of a core that the processes use in their calmest second, by when the work of a start is done. */
  async #idleShare(): Promise<number> {
    let least = Infinity;
    for (let seconds = 0; seconds < calmSeconds; seconds += 1) {
      const before = await this.#sample();
      await sleep(1000);
      const after = await this.#sample();
      least = Math.min(least, (after.cpuMs - before.cpuMs) / (after.atMs - before.atMs));
    }
    return least;
  }

  async #writeConfig(driver: string): Promise<void> {
    const tables = (await readFile(this.#config.file, 'utf8')).split(/(?=\[\[)/).map((table) => {
      const [, kind, id] = /^\[\[(db|nodes)\]\]\nid = (\d+)/.exec(table) ?? [];
      const host = hosts[kind === 'db' ? Number(id) - 1 : Math.floor(Number(id) / 4)];
      return host === undefined ? table : table.replace(hosts[0], host);
    });
    const settings = `\n[transport]\ndriver = "${driver}"\n[repair]\ndown_after = "${downAfterMs}ms"\n`;
    await writeFile(this.#hostsFile, tables.join('') + settings, { mode: 0o600 });
  }

  async #call(call: Parameters<S3Caller['call']>[0]): Promise<void> {
    const answer = await this.#callers[randomInt(this.#callers.length)]?.call(call);
    assert(answer?.status === 200, `${call.method} ${call.path} answered ${answer?.status}`);
  }

  async #shardCounts(): Promise<(number | null)[]> {
    const { nodes } = await clusterStatus({ url: this.#servers[0]?.url ?? '', caFile: this.caFile });
    return nodes.map(({ shards }) => shards);
  }

  /** Returns the number of objects that each gateway has rebuilt. */
  #work(): Promise<number[]> {
    const auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`;
    return Promise.all(
      this.#servers.map(async (_, at) => {
        const admin = { port: this.#config.port + 1000 + at, auth, ca: this.ca };
        const { text } = await rawRequest(admin, { target: '/metrics', isAnonymous: true });
        const lines = text.matchAll(/^s3d_job_work_total\{name="(?:rebalance|repair)"[^ ]* (\d+)/gm);
        return sum([...lines].map(([, done]) => Number(done)));
      }),
    );
  }

  async #sample(): Promise<{ readonly atMs: number; readonly cpuMs: number; readonly bytes: number }> {
    const shards = join(this.basePath, 'shards');
    let bytes = 0;
    for (const disk of (await readdir(shards)).filter((name) => !name.endsWith('.lost'))) {
      const log = join(shards, disk, 'log');
      for (const name of (await readdir(log)).filter((file) => file.endsWith('.seg'))) {
        bytes += (await stat(join(log, name))).size;
      }
    }
    const cpuMs = 1000 * (await cpuSeconds(this.#servers.map(({ pid }) => pid)));
    return { atMs: performance.now(), cpuMs, bytes };
  }

  #diskPath(disk: number): string {
    return join(this.basePath, 'shards', `node-${disk}`);
  }
}

function sum(numbers: readonly (number | null)[]): number {
  return numbers.reduce<number>((total, each) => total + (each ?? 0), 0);
}

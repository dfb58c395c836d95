import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BaseCluster } from '../../harness/base_cluster.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { runS3d, s3dOutput } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import type { Launcher } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

export const outsideId = 4;
const keys = 'access_key_id = "test-db-key"\nsecret_access_key = "test-db-secret-key"\n';
const gateways = 4;
const patienceMs = 60_000;
const hitsMetric = /^s3d_cache_version_hits_total (\d+)$/gm;
const readsMetric = /^s3d_db_reads_total\{.*\} (\d+)$/gm;

/** A store with three replicas and four gateway threads in the process `store`. A replica in the process `outside` can join it. */
export class GrowingStore extends BaseCluster {
  readonly #config: TestConfig;
  readonly #callers: S3Caller[] = [];

  private constructor(config: TestConfig, logDirectory: string) {
    super({ basePath: config.basePath, logDirectory });
    this.#config = config;
  }

  static async start({
    logDirectory,
    ...launcher
  }: Launcher & { readonly logDirectory?: string } = {}): Promise<GrowingStore> {
    const rs = { data: 1, parity: 1 };
    const config = await writeTestConfig({ nodes: 2, databases: 3, rs, top: `gateways = ${gateways}` });
    const store = new GrowingStore(config, logDirectory ?? config.directory);
    await store.prepare(config.file);
    await store.startProcess('store', { ...launcher, args: ['-config', config.file] });
    return store;
  }

  /** Returns a client with connections of its own. Each new connection goes to the thread that has the fewest. */
  connect(user = testKeys): S3Caller {
    const { port } = this.#config;
    const caller = new S3Caller({ host: '127.0.0.1', port, ca: this.ca, region: testRegion, ...user });
    this.#callers.push(caller);
    return caller;
  }

  /** Starts an empty replica in another process. It becomes a voter, unless it is a read replica. */
  async grow({ isReadReplica } = { isReadReplica: false }): Promise<void> {
    const { file, directory, basePath, port } = this.#config;
    const home = join(directory, 'outside');
    await s3dOutput(['certs', '-config', file, '-host', '127.0.0.1', '-db-node', `${outsideId}`]);
    await rm(home, { recursive: true, force: true });
    await mkdir(home);
    for (const entry of ['certs', 'cluster.secret'])
      await cp(join(basePath, entry), join(home, entry), { recursive: true });
    const own = port + 20 + outsideId;
    const text = (await readFile(file, 'utf8'))
      .replace(basePath, home)
      .replace(`gateways = ${gateways}`, 'gateways = 1')
      .replaceAll(/^\[\[(?:db|nodes)\]\]\n(?:\w.*\n)+/gm, '');
    const tables = `[discovery]\nseeds = ["127.0.0.1:${port + 21}"]\n${keys}
[[db]]\nid = ${outsideId}\nhost = "127.0.0.1"\nport = ${own}\npath = "db"\n${keys}`;
    await writeFile(join(home, 'cluster.toml'), `${text}\n${tables}`, { mode: 0o600 });
    const role = isReadReplica ? ['-read-replica'] : [];
    await this.#admin('join', `${outsideId}`, '-address', `127.0.0.1:${own}`, ...role);
    await this.startProcess('outside', { args: ['-db', '-config', join(home, 'cluster.toml')] });
  }

  async shrink(): Promise<void> {
    await this.transfer(1);
    await this.#admin('leave', `${outsideId}`);
    await this.kill('outside');
  }

  transfer(id: number): Promise<void> {
    return this.#admin('transfer', `${id}`);
  }

  /** Waits until the cache answers HEADs. Each thread may still have to report the hits of earlier requests once. */
  async untilCaching(caller: S3Caller, path: string): Promise<void> {
    const endMs = performance.now() + patienceMs;
    let last = await this.#count(hitsMetric);
    for (let rises = 0; rises <= gateways;) {
      if (performance.now() > endMs)
        throw new Error('the cache stays off although all replicas are in one process');
      await caller.call({ method: 'HEAD', path });
      const hits = await this.#count(hitsMetric);
      if (hits > last) rises++;
      last = hits;
    }
  }

  /** Returns the reads of the database for each of many HEADs of an object. Background jobs add their own. */
  async readsPerHead(caller: S3Caller, path: string): Promise<number> {
    const heads = 100;
    const before = await this.#count(readsMetric);
    for (let count = 0; count < heads; count++) await caller.call({ method: 'HEAD', path });
    return ((await this.#count(readsMetric)) - before) / heads;
  }

  async close(): Promise<void> {
    for (const caller of this.#callers) caller.close();
    await this.killAll();
    await this.#config.remove();
  }

  async #count(metric: RegExp): Promise<number> {
    const unsigned = {
      authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}`,
    };
    const admin = { host: '127.0.0.1', port: this.#config.port + 1000, ca: this.ca };
    const { text } = await rawRequest(admin, { target: '/metrics', isAnonymous: true, unsigned });
    const counts = [...text.matchAll(metric)];
    if (counts.length === 0) throw new Error(`the metrics lack ${metric.source}: ${text.slice(0, 200)}`);
    return counts.reduce((sum, [, count]) => sum + Number(count), 0);
  }

  /** Repeats the command, because it is refused during an election, and while a new replica catches up. */
  async #admin(...args: readonly string[]): Promise<void> {
    const endMs = performance.now() + patienceMs;
    for (;;) {
      const { code, stderr } = await runS3d(['admin', 'db', ...args, '-config', this.#config.file]);
      if (code === 0) return;
      if (performance.now() > endMs) throw new Error(`s3d admin db ${args.join(' ')}: ${stderr}`);
      await sleep(500);
    }
  }
}

/**
 * `node tests/bench/tenants.ts [--other CHECKOUT] [--only limits|cost]`: measures rate limits. Targets: a tenant that sends ten times its limit
 * gets its limit within 20%, another tenant's p99 stays within 1.5 times, and without limits a request costs at most 5%
 * more than in the other checkout.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { Cluster } from '../harness/cluster.ts';
import { binary, ServerProcess } from '../harness/server_process.ts';
import { testKeys, writeTestConfig } from '../harness/test_config.ts';
import { drive, type Load, type Result, type Target } from './load.ts';
import { print } from './print.ts';
import { cpuSeconds } from './process_cpu.ts';

const options = { other: { type: 'string' }, only: { type: 'string' }, sender: { type: 'boolean' } } as const;
const { other, only, sender } = parseArgs({ options }).values;

const requestLimit = 20;
const byteLimit = 1024 ** 2;
const largeBytes = 128 * 1024;
const floodMs = 20_000;
const neighbour = { perSecond: 100, rounds: 15, roundMs: 2400 };
const cost = { warmRounds: 6, rounds: 12, requests: 500 };

/** A load that another process sends at a fixed rate, whatever the answers are. */
interface Order {
  readonly target: Target;
  readonly method: Load['method'];
  readonly path: string;
  readonly perSecond: number;
  readonly durationMs: number;
}

if (sender === true) {
  process.on('message', (orders: readonly Order[]) => {
    void Promise.all(orders.map(send)).then((outcomes) => process.send?.(outcomes));
  });
} else {
  if (only !== 'cost') await measureLimits();
  if (only !== 'limits') await measureCost();
}

function send({ target, path, ...load }: Order): Promise<Result> {
  return drive(target, {
    ...load,
    ...(load.method === 'PUT' && { bodyBytes: largeBytes }),
    path: () => path,
    // More than the transfers that may wait at the gateways.
    inFlight: 16 * target.urls.length + 8,
    maxRequests: (load.perSecond * load.durationMs) / 1000,
    onStatus: (status) => {
      if (status !== 200 && status !== 503) throw new Error(`${load.method} ${path} got status ${status}`);
    },
  });
}

async function run(target: Target, load: Omit<Load, 'durationMs'>): Promise<void> {
  const { requests, failed } = await drive(target, { ...load, durationMs: Infinity });
  if (failed > 0) throw new Error(`${failed} of ${requests} ${load.method} requests failed`);
}

async function admin(configFile: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await runInProcess(['admin', ...line.split(' '), '-config', configFile]);
  if (code !== 0) throw new Error(`${line}: ${stderr}`);
  return stdout;
}

async function fill(target: Target, bucket: string): Promise<void> {
  const single = { method: 'PUT', inFlight: 1, maxRequests: 1 } as const;
  await run(target, { ...single, path: () => `/${bucket}` });
  await run(target, { ...single, path: () => `/${bucket}/small`, bodyBytes: 4096 });
  await run(target, { ...single, path: () => `/${bucket}/large`, bodyBytes: largeBytes });
}

function check(line: string, isMet: boolean): void {
  print(isMet ? line : `${line}  MISSED`);
  if (!isMet) process.exitCode = 1;
}

async function measureLimits(): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const config = await writeTestConfig({
    nodes: 3,
    databases: 1,
    rs: { data: 2, parity: 1 },
    extra: '[objects]\ninline = "4KiB"',
  });
  cleanup.defer(() => config.remove());
  const cluster = await Cluster.start(config.file);
  cleanup.defer(() => cluster.stop());
  const child = fork(import.meta.filename, ['--sender'], { serialization: 'advanced' });
  cleanup.defer(() => void child.kill());
  const ended = new AbortController();
  child.once('exit', () => ended.abort(new Error('the sender has ended')));
  const flood = async (...orders: readonly Order[]): Promise<Result[]> => {
    child.send(orders);
    const [outcomes] = (await once(child, 'message', { signal: ended.signal })) as [never];
    return outcomes;
  };

  const ca = await readFile(cluster.caFile);
  const all = [...cluster.nodes.values()].map(({ url }) => url);
  const one = all.slice(0, 1);
  /** Makes an account with a bucket of its name. */
  const tenant = async (name: string, limit?: string): Promise<Omit<Target, 'urls'>> => {
    const key = JSON.parse(await admin(config.file, `user add ${name} -account ${name} -json`)) as {
      access_key_id: string;
      secret_access_key: string;
    };
    const keys = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
    await fill({ urls: one, ca, keys }, name);
    if (limit !== undefined) await admin(config.file, `limit set account ${name} ${limit}`);
    return { ca, keys };
  };
  const quiet = { urls: one, ca, keys: testKeys };
  await fill(quiet, 'quiet');
  const free = await tenant('free');
  const chatty = await tenant('chatty', `-requests ${requestLimit}`);
  const bulky = await tenant('bulky', `-bytes ${byteLimit}`);
  const small = { method: 'GET', path: () => '/quiet/small' } as const;
  const warming = { target: { ...free, urls: all }, durationMs: 5000 };
  await Promise.all([
    run(quiet, { ...small, inFlight: 4, maxRequests: 1000 }),
    flood(
      { ...warming, method: 'GET', path: '/free/small', perSecond: 300 },
      { ...warming, method: 'GET', path: '/free/large', perSecond: 10 },
      { ...warming, method: 'PUT', path: '/free/new', perSecond: 10 },
    ),
  ]);

  const requests = (urls: string[], times: number, durationMs: number): Order => ({
    ...{ target: { ...chatty, urls }, method: 'GET', path: '/chatty/small' },
    ...{ perSecond: times * requestLimit, durationMs },
  });
  for (const urls of [one, all]) {
    const bytes = {
      target: { ...bulky, urls },
      perSecond: (5 * byteLimit) / largeBytes,
      durationMs: floodMs,
    };
    const [ofRequests, ...ofBytes] = await flood(
      requests(urls, 10, floodMs),
      { ...bytes, method: 'GET', path: '/bulky/large' },
      { ...bytes, method: 'PUT', path: '/bulky/new' },
    );
    for (const [name, outcomes, perSecond] of [
      ['requests', [ofRequests!], requestLimit],
      ['bytes', ofBytes, byteLimit / largeBytes],
    ] as const) {
      // Transfers that wait at the end of the load still count, with their time.
      const seconds = Math.max(...outcomes.map((outcome) => outcome.seconds));
      const total = (count: (outcome: Result) => number): number =>
        outcomes.map(count).reduce((a, b) => a + b);
      const sent = total(({ requests }) => requests) / ((perSecond * floodMs) / 1000);
      const served = total(({ requests, failed }) => requests - failed) / (perSecond * seconds);
      check(
        `${name}, gateways: ${urls.length}: sent ${sent.toFixed(1)} times the limit, and got ${served.toFixed(2)} times`,
        sent >= 9 && Math.abs(served - 1) <= 0.2,
      );
    }
  }

  const tenfold = requests(one, 10, neighbour.roundMs);
  const loads = new Map<string, Order[]>([
    ['alone', []],
    ['beside ten times the limit', [tenfold]],
    [
      'beside that load without a limit',
      [{ ...tenfold, target: { ...free, urls: one }, path: '/free/small' }],
    ],
  ]);
  const latencies = [...loads].map((): number[] => []);
  for (let round = 0; round < neighbour.rounds; round++) {
    for (const [at, orders] of [...loads.values()].entries()) {
      const maxRequests = (neighbour.perSecond * neighbour.roundMs) / 1000;
      const own: number[] = [];
      const load = { ...small, inFlight: 2, perSecond: neighbour.perSecond, maxRequests };
      await Promise.all([flood(...orders), run(quiet, { ...load, onLatency: (ms) => own.push(ms) })]);
      // Both tenants open their connections at the start of a round.
      latencies[at]?.push(...own.slice(maxRequests / 8));
    }
  }
  const p99s = latencies.map((ms) => ms.sort((a, b) => a - b)[Math.floor(ms.length * 0.99)] ?? NaN);
  for (const [at, name] of [...loads.keys()].entries()) {
    const ratio = p99s[at]! / p99s[0]!;
    check(
      `p99 of another tenant ${name}: ${p99s[at]!.toFixed(2)} ms, ${ratio.toFixed(2)} times`,
      ratio <= 1.5 || name.includes('without'),
    );
  }
}

/** The servers run at once, so that they share the noise. The filesystem backend has the cheapest requests. */
async function measureCost(): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const start = async (name: string, command: string) => {
    const config = await writeTestConfig({ nodes: 0, databases: 0 });
    cleanup.defer(() => config.remove());
    const logFile = join(config.directory, 'server.log');
    const server = await ServerProcess.start({ name, command, args: ['-config', config.file], logFile });
    cleanup.defer(async () => {
      await server.kill('SIGTERM');
    });
    const target = { urls: [server.url], ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) };
    await fill(target, 'bench');
    return { name, target, pid: server.pid, file: config.file };
  };
  const plain = await start('without limits', binary);
  const limited = await start('below limits of its account and its bucket', binary);
  for (const tenant of ['account 111111111111', 'bucket bench'])
    await admin(limited.file, `limit set ${tenant} -requests 1000000 -bytes 100GiB`);
  const before = other === undefined ? [] : [await start(`in ${other}`, resolve(other, 'bin', 's3d'))];
  const servers = [plain, limited, ...before];

  const cpuAfter = async (rounds: number): Promise<number[]> => {
    const load = {
      method: 'GET',
      path: () => '/bench/small',
      inFlight: 32,
      maxRequests: cost.requests,
    } as const;
    for (let round = 0; round < rounds; round++)
      await Promise.all(servers.map(({ target }) => run(target, load)));
    return Promise.all(servers.map(({ pid }) => cpuSeconds([pid])));
  };
  const warm = await cpuAfter(cost.warmRounds);
  const micros = (await cpuAfter(cost.rounds)).map(
    (seconds, at) => ((seconds - warm[at]!) / (cost.rounds * cost.requests)) * 1e6,
  );
  for (const [at, server] of servers.entries()) {
    const ratio = micros[at]! / micros[0]!;
    check(
      `CPU time of a GET ${server.name}: ${micros[at]!.toFixed(0)} µs, ${ratio.toFixed(2)} times`,
      !before.includes(server) || 1 / ratio <= 1.05,
    );
  }
}

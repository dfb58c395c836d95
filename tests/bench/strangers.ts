/**
 * `node tests/bench/strangers.ts [--requests N] [--seed N]`: sends requests without a valid signature, of up to 64 KiB,
 * to all listeners of a real cluster on loopback. Prints how much CPU time of the main thread the most expensive ones
 * cost, and how long they blocked the event loop. Target: less than 5 milliseconds.
 */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect as connectUnix } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect, type TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import {
  CreateBucketCommand,
  PutBucketCorsCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { Cluster } from '../harness/cluster.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { Draw, knownRequests, strangersRequest, type Listener } from './strangers/requests.ts';
import { print } from './print.ts';

const targetMs = 5;
const answerMs = 10_000;
/** Requests above the target are repeated, because other work of the process can coincide with them. */
const attempts = 4;
const shown = 5;

interface Usage {
  readonly cpuMs: number;
  readonly blockedMs: number;
}

interface Place {
  readonly port: number;
  readonly pid: number;
  readonly measuringMs: number;
}

const { values } = parseArgs({
  options: { requests: { type: 'string', default: '300' }, seed: { type: 'string' } },
});
const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
const requests = Number(values.requests);

const sockets = await mkdtemp(join(tmpdir(), 's3d-bench-'));
const preload = fileURLToPath(new URL('strangers/event_loop_preload.ts', import.meta.url));
process.env['NODE_OPTIONS'] = `--import ${preload}`;
process.env['S3D_BENCH_SOCKETS'] = sockets;
const config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 } });
const cluster = await Cluster.start(config.file);

/** Returns what the process has used since its start, and its longest block since the last call. */
async function usageOf(pid: number): Promise<Usage> {
  return JSON.parse(await text(connectUnix(join(sockets, `${pid}.sock`)))) as Usage;
}

async function openTls(port: number): Promise<TLSSocket> {
  const socket = connect({ port, host: '127.0.0.1', servername: 'localhost', rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  socket.on('error', () => undefined);
  return socket;
}

/** Returns the CPU time that `usageOf` itself costs the process: the median of some calls. */
async function measuringMs(pid: number): Promise<number> {
  const costs: number[] = [];
  let { cpuMs } = await usageOf(pid);
  for (let i = 0; i < 50; i += 1) {
    const next = await usageOf(pid);
    costs.push(next.cpuMs - cpuMs);
    cpuMs = next.cpuMs;
  }
  return costs.sort((a, b) => a - b)[25]!;
}

/** Sends the request and waits for an answer or the end of the connection. */
async function cost(place: Place, request: Buffer): Promise<Usage> {
  const socket = await openTls(place.port);
  const before = await usageOf(place.pid);
  const answered = new Promise<void>((resolve) => {
    socket.once('data', () => resolve());
    socket.once('close', () => resolve());
  });
  const timer = setTimeout(() => socket.destroy(), answerMs);
  socket.write(request);
  await answered;
  clearTimeout(timer);
  const after = await usageOf(place.pid);
  socket.destroy();
  return { cpuMs: after.cpuMs - before.cpuMs - place.measuringMs, blockedMs: after.blockedMs };
}

async function lowestCost(place: Place, request: Buffer): Promise<Usage> {
  let lowest = await cost(place, request);
  for (let attempt = 1; attempt < attempts && lowest.cpuMs >= targetMs; attempt += 1) {
    const again = await cost(place, request);
    if (again.cpuMs < lowest.cpuMs) lowest = again;
  }
  return lowest;
}

/** Makes a bucket that everybody may read, with CORS rules. */
async function makeBucket(): Promise<void> {
  const client = awsSdk({ url: `https://localhost:${cluster.gatewayPort(0)}`, caFile: cluster.caFile });
  const Bucket = 'open';
  await client.send(new CreateBucketCommand({ Bucket }));
  await client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'hello' }));
  const Statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::open/*',
  };
  await client.send(new PutBucketPolicyCommand({ Bucket, Policy: JSON.stringify({ Statement }) }));
  const CORSRules = [
    { AllowedMethods: ['GET', 'PUT'], AllowedOrigins: ['https://*'], AllowedHeaders: ['x-*'] },
  ];
  await client.send(new PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }));
  client.destroy();
}

try {
  await makeBucket();
  const gateway = cluster.nodes.get(0)!.pid;
  const places: Readonly<Record<Listener, Omit<Place, 'measuringMs'>>> = {
    s3: { port: cluster.gatewayPort(0), pid: gateway },
    admin: { port: cluster.gatewayPort(0) + 1000, pid: gateway },
    database: { port: cluster.config.db[0]!.port, pid: cluster.databases.get(1)!.pid },
  };
  print(`seed ${seed}, ${requests} requests to each listener`);
  for (const listener of ['s3', 'admin', 'database'] as const) {
    const { port, pid } = places[listener];
    const place = { port, pid, measuringMs: await measuringMs(pid) };
    const warm = new Draw(seed + 1);
    for (let i = 0; i < requests / 10; i += 1) await cost(place, strangersRequest(warm, listener));
    const draw = new Draw(seed);
    const results: (Usage & { readonly request: Buffer })[] = [];
    const random = Array.from({ length: requests }, () => strangersRequest(draw, listener));
    for (const request of [...knownRequests(), ...random]) {
      results.push({ ...(await lowestCost(place, request)), request });
    }
    results.sort((a, b) => b.cpuMs - a.cpuMs);
    const median = results[Math.floor(results.length / 2)]!;
    const above = results.filter(({ cpuMs }) => cpuMs >= targetMs).length;
    print(
      `${listener}: median ${median.cpuMs.toFixed(2)} ms, ${above} above ${targetMs} ms; the most expensive:`,
    );
    for (const { cpuMs, blockedMs, request } of results.slice(0, shown)) {
      const start = JSON.stringify(request.toString('latin1', 0, 200));
      print(
        `  ${cpuMs.toFixed(2)} ms, event loop blocked ${blockedMs.toFixed(1)} ms, ${request.length} bytes: ${start}`,
      );
    }
    if (above > 0) process.exitCode = 1;
  }
} finally {
  await cluster.stop();
  await config.remove();
  await rm(sockets, { recursive: true });
}

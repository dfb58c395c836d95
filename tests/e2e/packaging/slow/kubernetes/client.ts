/**
 * A client of S3 that runs on the cluster's machine, keeps its connections and never retries. It prints a `Report`.
 * Its arguments are a folder with `endpoint.json` and `ca.pem`, and one of these words:
 * - `fill` makes the bucket if this is the first run, and stores some objects.
 * - `load` stores, reads and lists at a steady rate until its input ends.
 * - `load-reconnecting` does the same with a new connection for each request.
 * - `verify` lists and reads every object that was ever acknowledged.
 */
import { createHash, randomInt, randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import {
  CreateBucketCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  PutObjectCommand,
  S3Client,
  type S3ClientConfig,
} from '@aws-sdk/client-s3';

export interface Report {
  requests: number;
  slowestMs: number;
  readonly failures: string[];
}

const [folder = '', task] = process.argv.slice(2);
const Bucket = 'first';
/** The smallest objects stay in the metadata. */
const sizes = [100, 3000, 10_000, 30_000, 60_000, 100_000, 200_000, 1_200_000];
const connections = 4;
const pauseMs = 300;
const ledger = join(folder, 'acknowledged');
const keys = existsSync(ledger) ? readFileSync(ledger, 'utf8').trim().split('\n') : [];
const report: Report = { requests: 0, slowestMs: 0, failures: [] };

function connect(): S3Client {
  const httpsAgent = new Agent({
    ca: readFileSync(join(folder, 'ca.pem')),
    keepAlive: task !== 'load-reconnecting',
  });
  return new S3Client({
    ...(JSON.parse(readFileSync(join(folder, 'endpoint.json'), 'utf8')) as S3ClientConfig),
    forcePathStyle: true,
    maxAttempts: 1,
    requestHandler: { httpsAgent, socketTimeout: 120_000 },
  });
}

/** A key ends with the size of its object, and determines its bytes. */
function contentOf(key: string): Buffer {
  return createHash('shake128', { outputLength: Number(key.split('.')[1]) })
    .update(key)
    .digest();
}

async function attempt(name: string, request: () => Promise<unknown>): Promise<void> {
  const start = new Date();
  await request().catch((error: unknown) => {
    report.failures.push(`${start.toISOString()} ${name}, after ${Date.now() - +start} ms: ${String(error)}`);
  });
  report.requests += 1;
  report.slowestMs = Math.max(report.slowestMs, Date.now() - +start);
}

function put(client: S3Client, size: number): Promise<void> {
  const Key = `${randomUUID()}.${size}`;
  return attempt(`PUT ${Key}`, async () => {
    await client.send(new PutObjectCommand({ Bucket, Key, Body: contentOf(Key) }));
    appendFileSync(ledger, `${Key}\n`);
    keys.push(Key);
  });
}

function get(client: S3Client, Key: string): Promise<void> {
  return attempt(`GET ${Key}`, async () => {
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
    if (!contentOf(Key).equals(await Body!.transformToByteArray())) throw new Error('wrong bytes');
  });
}

function list(client: S3Client, Prefix: string): Promise<void> {
  return attempt(`LIST ${Prefix}`, async () => {
    const missing = new Set(keys.filter((key) => key.startsWith(Prefix)));
    for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket, Prefix }))
      for (const { Key = '' } of Contents) missing.delete(Key);
    if (missing.size > 0) throw new Error(`not listed: ${[...missing].join(' ')}`);
  });
}

const clients = Array.from({ length: connections }, connect);
if (task === 'fill') {
  if (keys.length === 0) await clients[0]!.send(new CreateBucketCommand({ Bucket }));
  await Promise.all(
    clients.map(async (client) => {
      for (const size of sizes) await put(client, size);
    }),
  );
} else if (task === 'load' || task === 'load-reconnecting') {
  const anyKey = (): string => keys[randomInt(keys.length)]!;
  process.stdin.resume();
  await Promise.all(
    clients.map(async (client) => {
      while (!process.stdin.readableEnded) {
        const choice = randomInt(5);
        if (choice === 0) await put(client, sizes[randomInt(sizes.length)]!);
        else if (choice === 1) await list(client, anyKey().slice(0, 1));
        else await get(client, anyKey());
        await setTimeout(randomInt(2 * pauseMs));
      }
    }),
  );
} else if (task === 'verify' && keys.length > 0) {
  await list(clients[0]!, '');
  const unread = keys.values();
  await Promise.all(
    clients.map(async (client) => {
      for (const key of unread) await get(client, key);
    }),
  );
} else throw new Error(`can't ${task} with ${keys.length} objects`);
for (const client of clients) client.destroy();
process.stdout.write(JSON.stringify(report));

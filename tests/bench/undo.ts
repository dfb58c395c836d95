/**
 * `node tests/bench/undo.ts [--only copy,move,undo,cost] [--mode one] [--objects N,N] [--other CHECKOUT]`: what copies, renames and
 * undo cost. `move` needs MinIO and `make clients`. `cost` compares single requests with those of another checkout.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { link, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import * as sdk from '@aws-sdk/client-s3';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { aws } from '../e2e/clients/aws_cli.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { drive } from './load.ts';
import { minio } from './peers/minio.ts';
import { modes, type Mode } from './peers/modes.ts';
import { startS3d } from './peers/s3d.ts';
import type { RunningStore } from './peers/store.ts';
import { print } from './print.ts';
import { cpuOfEndedChildren, cpuSeconds } from './process_cpu.ts';
import { spreadOf } from './spread.ts';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'copy,move,undo' },
    mode: { type: 'string', default: 'one' },
    objects: { type: 'string', default: '10000,100000' },
    rounds: { type: 'string', default: '9' },
    other: { type: 'string' },
  },
});
const mode = values.mode as Mode;
const mib = 1024 ** 2;
const Bucket = 'bench';

async function open(starting: Promise<RunningStore>) {
  const store = await starting;
  const endpoint = { url: store.urls[0]!, caFile: store.caFile };
  const s3 = awsSdk(endpoint);
  await s3.send(new sdk.CreateBucketCommand({ Bucket }));
  return {
    ...{ ...store, s3 },
    target: { urls: store.urls, ca: await readFile(store.caFile) },
    cli: (...words: string[]) => aws(endpoint, 's3', ...words),
    [Symbol.asyncDispose]: () => store.stop(),
  };
}
type Opened = Awaited<ReturnType<typeof open>>;

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const begin = performance.now();
  await work();
  return (performance.now() - begin) / 1000;
}

function judge(line: string, isMet: boolean): void {
  print(`${line}${isMet ? '' : '  MISSED'}`);
  if (!isMet) process.exitCode = 1;
}

/** Counts all that the processes write, so also the archive of the metadata and the log of requests. */
async function writtenBy({ pids }: Opened, work: () => Promise<unknown>): Promise<number> {
  const read = async (): Promise<number> => {
    await sleep(3000);
    const texts = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/io`, 'utf8')));
    return texts.reduce((sum, text) => sum + Number(/^write_bytes: (\d+)/m.exec(text)?.[1]), 0);
  };
  const before = await read();
  await work();
  return (await read()) - before;
}

async function copy(): Promise<void> {
  await using store = await open(startS3d(mode));
  // A minute after its start, a store writes its ballast of 64 MiB, which must not count.
  const settled = sleep(65_000);
  const piece = randomBytes(mib);
  const Body = Readable.from(Array.from({ length: 1024 }, () => piece));
  await store.s3.send(new sdk.PutObjectCommand({ Bucket, Key: 'a', Body, ContentLength: 1024 * mib }));
  const file = join(store.directory, 'file');
  await writeFile(
    file,
    Array.from({ length: 1024 }, () => piece),
  );
  await store.cli('cp', '--quiet', file, `s3://${Bucket}/parts`);
  const works = {
    CopyObject: () =>
      store.s3.send(new sdk.CopyObjectCommand({ Bucket, Key: 'b', CopySource: `${Bucket}/a` })),
    'CopyObject of 128 parts': () =>
      store.s3.send(new sdk.CopyObjectCommand({ Bucket, Key: 'c', CopySource: `${Bucket}/parts` })),
    RenameObject: () =>
      store.s3.send(new sdk.RenameObjectCommand({ Bucket, Key: 'd', RenameSource: `${Bucket}/a` })),
    'aws s3 cp, in 128 parts': () => store.cli('cp', '--quiet', `s3://${Bucket}/parts`, `s3://${Bucket}/e`),
  };
  await settled;
  print(`nothing: ${((await writtenBy(store, async () => undefined)) / 1024).toFixed(0)} KiB written`);
  for (const [name, work] of Object.entries(works)) {
    const bytes = await writtenBy(store, work);
    judge(`${name}, 1 GiB: ${(bytes / 1024).toFixed(0)} KiB written (target: under 1,024)`, bytes < mib);
  }
}

async function move(): Promise<void> {
  const timeOf = async (name: string, starting: Promise<RunningStore>): Promise<number> => {
    await using store = await open(starting);
    const folder = join(store.directory, 'files');
    await mkdir(folder);
    await writeFile(join(folder, '0'), randomBytes(64 * mib));
    for (let at = 1; at < 100; at++) await link(join(folder, '0'), join(folder, `${at}`));
    await store.cli('cp', '--quiet', '--recursive', folder, `s3://${Bucket}/from/`);
    await promisify(execFile)('sync');
    const [server, client] = [await cpuSeconds(store.pids), await cpuOfEndedChildren()];
    const seconds = await secondsOf(() =>
      store.cli('mv', '--quiet', '--recursive', `s3://${Bucket}/from/`, `s3://${Bucket}/to/`),
    );
    const [ofServer, ofClient] = [
      (await cpuSeconds(store.pids)) - server,
      (await cpuOfEndedChildren()) - client,
    ];
    print(`${name}: ${ofServer.toFixed(1)} s of CPU time, and aws-cli ${ofClient.toFixed(1)} s`);
    return seconds;
  };
  const ours = await timeOf('s3d', startS3d(mode));
  const theirs = await timeOf('MinIO', minio.start(modes[mode].layout, 'https'));
  const times = `${ours.toFixed(1)} s, MinIO ${theirs.toFixed(1)} s`;
  judge(
    `aws s3 mv of 100 objects of 64 MiB: ${times}; ${(theirs / ours).toFixed(1)} times as fast (target: 10)`,
    theirs >= 10 * ours,
  );
}

/** Sends one request for each of the first keys. */
async function each(
  store: Opened,
  method: 'PUT' | 'GET' | 'DELETE',
  { count = 0, bodyBytes = 0, prefix = '' },
): Promise<void> {
  const path = (at: number): string => `/${Bucket}/${prefix}${at}`;
  const load = { method, path, inFlight: 32, durationMs: Infinity, maxRequests: count };
  const { failed } = await drive(store.target, method === 'PUT' ? { ...load, bodyBytes } : load);
  assert.equal(failed, 0);
}

/** Returns a digest of the whole listing, and of the bytes, metadata and tags of every hundredth object. */
async function digestOf({ s3 }: Opened): Promise<string> {
  const seen: unknown[] = [];
  for await (const { Contents = [] } of sdk.paginateListObjectsV2({ client: s3 }, { Bucket })) {
    const sample = Contents.filter((_, at) => at % 100 === 0);
    const objects = await mapConcurrently(sample, 8, async ({ Key }) => {
      const { Body, Metadata, TagCount } = await s3.send(new sdk.GetObjectCommand({ Bucket, Key }));
      return [await Body?.transformToString('base64'), Metadata, TagCount];
    });
    seen.push(hash('md5', JSON.stringify([Contents, objects])));
  }
  return seen.join();
}

async function undo(count: number): Promise<void> {
  await using store = await open(startS3d(mode));
  await each(store, 'PUT', { count, bodyBytes: 100 });
  const before = await digestOf(store);
  const deleteAll = async (): Promise<void> => {
    for await (const { Contents = [] } of sdk.paginateListObjectsV2({ client: store.s3 }, { Bucket }))
      await store.s3.send(
        new sdk.DeleteObjectsCommand({ Bucket, Delete: { Objects: Contents.map(({ Key }) => ({ Key })) } }),
      );
  };
  const mistakes = {
    deleted: deleteAll,
    overwritten: () => each(store, 'PUT', { count, bodyBytes: 50 }),
    'deleted with their bucket': () =>
      deleteAll().then(() => store.s3.send(new sdk.DeleteBucketCommand({ Bucket }))),
  };
  for (const [name, mistake] of Object.entries(mistakes)) {
    const moment = new Date().toISOString();
    await mistake();
    const seconds = await secondsOf(async () => {
      const words = ['admin', 'undo', Bucket, '-to', moment, '-yes', '-config', store.configFile!];
      const { code, stdout, stderr } = await runInProcess(words);
      assert.equal(code, 0, stdout + stderr);
    });
    assert.equal(await digestOf(store), before);
    print(
      `undo of ${count} objects that were ${name}: ${seconds.toFixed(1)} s, ${((1000 * seconds) / count).toFixed(2)} ms each`,
    );
  }
}

async function cost(): Promise<void> {
  assert(values.other !== undefined, 'name the checkout of a release without undo by --other');
  await using ours = await open(startS3d(mode));
  await using theirs = await open(startS3d(mode, { program: join(values.other, 'bin/s3d') }));
  const requests = [
    ['PUT', 'PUT'],
    ['GET', 'GET'],
    ['overwrite', 'PUT'],
    ['DELETE', 'DELETE'],
  ] as const;
  const ratios = requests.map((): number[] => []);
  // Round 0 warms up.
  for (let round = 0; round <= Number(values.rounds); round++) {
    for (const [at, [, method]] of requests.entries()) {
      const cpu = new Map<Opened, number>();
      for (const store of round % 2 === 0 ? [ours, theirs] : [theirs, ours]) {
        const before = await cpuSeconds(store.pids);
        await each(store, method, { count: 2000, bodyBytes: 16_384, prefix: `${round}/` });
        cpu.set(store, (await cpuSeconds(store.pids)) - before);
      }
      if (round > 0) ratios[at]!.push(cpu.get(ours)! / cpu.get(theirs)!);
    }
  }
  for (const [at, [name]] of requests.entries()) {
    const { median, text } = spreadOf(ratios[at]!);
    judge(`${name} of 16 KiB: ${text} times the CPU time (target: 1.1)`, median <= 1.1);
  }
}

const only = values.only.split(',');
print(modes[mode].title);
if (only.includes('copy')) await copy();
if (only.includes('move')) await move();
if (only.includes('undo')) for (const count of values.objects.split(',')) await undo(Number(count));
if (only.includes('cost')) await cost();

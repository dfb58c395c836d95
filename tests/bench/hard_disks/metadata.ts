/** Starts, cold HEADs and cold listings of a store whose metadata lies on the hard disks. */
import { randomInt } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { print } from '../print.ts';
import { objectName } from '../scale/sorted_objects.ts';
import { addObjects, etagOf } from './bulk_rows.ts';
import { describeLatencies } from './busy.ts';
import { bucket, mib, range } from './client.ts';
import { describeWork, workBetween } from './counters.ts';
import { watchIncidents } from './incidents.ts';
import { Store, type StoreOptions } from './store.ts';

const pageKeys = 1000;
/** A start reads the newest segment of each disk, so these must not be empty. */
const medium = { name: 'medium', sizeBytes: mib };
const mediumPerDisk = 100;
const quietMs = 3000;

interface Requests {
  readonly title: string;
  readonly count: number;
  readonly clients: number;
  readonly send: () => Promise<boolean>;
}

export async function manyObjects(options: StoreOptions, objects = 1_000_000): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const store = await Store.create(stack, options);
  await store.start();
  await store.client.fill(medium, mediumPerDisk * options.disks.count);
  await store.stop();
  await addObjects(store.disks.paths, objects);
  print(`  ${objects} objects`);

  const head = (): Promise<boolean> => headOf(store, randomInt(objects));
  const list = (): Promise<boolean> => pageFrom(store, { first: randomInt(objects), objects });
  await measureStart(store, 'a clean stop');
  await measure(store, { title: 'HEAD x1 right after the start', count: 100, clients: 1, send: head });
  await untilQuiet(store);
  for (const requests of [
    { title: 'cold HEAD x1', count: 200, clients: 1, send: head },
    { title: 'cold HEAD x16', count: 800, clients: 16, send: head },
    { title: `cold listing of ${pageKeys} keys x1`, count: 30, clients: 1, send: list },
  ]) {
    await store.disks.evict('all');
    await measure(store, requests);
  }

  // These leave the replicas and the shard nodes with something to replay.
  await store.client.fill({ ...medium, name: 'last' }, mediumPerDisk);
  await store.stop('SIGKILL');
  await measureStart(store, 'kill -9');
  await measure(store, { title: 'HEAD x1 right after the start', count: 100, clients: 1, send: head });
  await untilQuiet(store);
}

async function measureStart(store: Store, after: string): Promise<void> {
  await store.disks.remount();
  await store.disks.setSpeed('slow');
  const [before, startMs] = [await store.disks.counters(), performance.now()];
  await store.start();
  const seconds = (performance.now() - startMs) / 1000;
  const work = workBetween([before, await store.disks.counters()]);
  print(`  start after ${after}: ${seconds.toFixed(1)} s; all disks: ${describeWork(work)}`);
}

/** Waits until the checks that follow a start have stopped reading, and prints what they took. */
async function untilQuiet(store: Store): Promise<void> {
  const [first, startMs] = [await store.disks.counters(), performance.now()];
  let last: typeof first | undefined;
  const isQuiet = async (): Promise<boolean> => {
    const previous = last;
    last = await store.disks.counters();
    return previous !== undefined && workBetween([previous, last]).bytesRead < mib / 4;
  };
  await store.until('the reading after the start', isQuiet, quietMs);
  const seconds = (performance.now() - startMs - quietMs) / 1000;
  print(
    `  quiet after another ${seconds.toFixed(0)} s; all disks: ${describeWork(workBetween([first, last ?? first]))}`,
  );
}

async function measure(store: Store, { title, count, clients, send }: Requests): Promise<void> {
  const printIncidents = await watchIncidents(store);
  const [before, startMs] = [await store.disks.counters(), performance.now()];
  const latenciesMs: number[] = [];
  await mapConcurrently(range(count), clients, async () => {
    const sentMs = performance.now();
    if (await send()) latenciesMs.push(performance.now() - sentMs);
  });
  const seconds = (performance.now() - startMs) / 1000;
  print(
    `  ${title}: ${describeLatencies(
      latenciesMs.sort((a, b) => a - b),
      seconds,
    )}`,
  );
  print(`    each: ${describeWork(workBetween([before, await store.disks.counters()], count))}`);
  await printIncidents();
}

function headOf({ client }: Store, i: number): Promise<boolean> {
  return client.send(
    { method: 'HEAD', path: `/${bucket}/${objectName(i)}` },
    async (answer) => (await text(answer)) === '' && answer.headers.etag === `"${etagOf(i)}"`,
  );
}

function pageFrom(
  { client }: Store,
  { first, objects }: { first: number; objects: number },
): Promise<boolean> {
  const path = `/${bucket}?list-type=2&prefix=object-&start-after=${objectName(first)}`;
  const expected = range(Math.min(pageKeys, objects - first - 1)).map((at) => objectName(first + 1 + at));
  return client.send({ method: 'GET', path }, async (answer) => {
    const keys = [...(await text(answer)).matchAll(/<Key>([^<]*)/g)].map(([, key]) => key);
    return keys.join() === expected.join();
  });
}

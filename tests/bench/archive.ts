/**
 * `node tests/bench/archive.ts [--rounds N] [--seconds S] [--idle S] [--sizes B,B] [--backend filesystem]`: compares two stores on four
 * disks or in one folder, with and without the archive of the metadata. They take turns at small PUTs, so that they share the noise of the machine. Then both are left
 * idle, and their writes are counted. Target: the archive costs at most a tenth of the rate.
 */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Health } from '../../admin/cluster/api.ts';
import { archiveName } from '../../backend/filesystem/metadata.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { drive, type Target } from './load.ts';
import { print } from './print.ts';
import { cpuSeconds } from './process_cpu.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    seconds: { type: 'string', default: '3' },
    // The first two are inline, so their bytes go through the archive.
    sizes: { type: 'string', default: '100,4096,16384' },
    backend: { type: 'string', default: 'distributed' },
    idle: { type: 'string', default: '330' },
  },
});
const targetShare = 0.9;
/** Time after the load in which a store finishes its work. */
const settleMs = 20_000;

interface Store {
  readonly name: string;
  readonly pid: number;
  readonly target: Target;
  readonly lagSeconds: () => Promise<number>;
}

await using cleanup = new AsyncDisposableStack();

async function start(isOn: boolean): Promise<Store> {
  const name = isOn ? 'with the archive' : 'without';
  const inline = '[objects]\ninline = "4KiB"';
  const extra = `[archive]\ndisks = ${isOn}\n${inline}`;
  const isFolder = values.backend === 'filesystem';
  const config = await writeTestConfig(
    isFolder
      ? { nodes: 0, databases: 0, extra: inline }
      : { nodes: 4, databases: 3, rs: { data: 2, parity: 2 }, extra },
  );
  cleanup.defer(() => config.remove());
  if (isFolder && !isOn) {
    // This archive has no switch, but it yields if its folder can't be made.
    await mkdir(config.basePath, { recursive: true });
    await writeFile(join(config.basePath, archiveName), '');
  }
  const args = ['-backend', values.backend, '-config', config.file];
  const server = await ServerProcess.start({ name, args, logFile: join(config.directory, 'server.log') });
  cleanup.defer(async () => {
    await server.kill('SIGTERM');
  });
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  const target = { urls: [server.url], ca: await readFile(caFile) };
  await drive(target, {
    method: 'PUT',
    path: () => '/bench',
    inFlight: 1,
    durationMs: Infinity,
    maxRequests: 1,
  });
  const lagSeconds = async (): Promise<number> => {
    const { body } = await askAdmin({ url: server.url, caFile }, { path: '/health' });
    return (body as Health).archives?.[0]?.lag_s ?? 0;
  };
  return { name, pid: server.pid, target, lagSeconds };
}

async function writtenBytes({ pid }: Store): Promise<number> {
  return Number(/^write_bytes: (\d+)/m.exec(await readFile(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

/** Resolves with the rate of one turn, and its number of requests. */
async function turn(
  store: Store,
  bodyBytes: number,
  name: string,
): Promise<{ rate: number; requests: number }> {
  const { requests, failed, seconds } = await drive(store.target, {
    method: 'PUT',
    path: (i) => `/bench/${bodyBytes}/${name}/${i}`,
    bodyBytes,
    inFlight: 32,
    durationMs: 1000 * Number(values.seconds),
    maxRequests: Infinity,
  });
  if (failed > 0) throw new Error(`${failed} of ${requests} requests failed`);
  return { rate: requests / seconds, requests };
}

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, one) => sum + one, 0) / numbers.length;
}

function standardError(numbers: readonly number[]): number {
  const middle = mean(numbers);
  return Math.sqrt(mean(numbers.map((one) => (one - middle) ** 2)) / (numbers.length - 1));
}

const stores = [await start(false), await start(true)];
for (const bodyBytes of values.sizes.split(',').map(Number)) {
  for (const store of stores) await turn(store, bodyBytes, 'warm-up');
  const sums = await Promise.all(
    stores.map(async (store) => ({
      store,
      requests: 0,
      rates: [] as number[],
      lag: 0,
      cpu: await cpuSeconds([store.pid]),
    })),
  );
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const sum of round % 2 === 0 ? sums : sums.toReversed()) {
      const { requests, rate } = await turn(sum.store, bodyBytes, String(round));
      sum.requests += requests;
      sum.rates.push(rate);
      sum.lag = Math.max(sum.lag, await sum.store.lagSeconds());
    }
  }
  for (const { store, requests, rates, cpu } of sums) {
    // This includes what a store catches up on during the other one's turn.
    const cpuMs = (1000 * ((await cpuSeconds([store.pid])) - cpu)) / requests;
    print(
      `PUT ${bodyBytes} B x 32, ${store.name}: ${mean(rates).toFixed(0)} a second, ${cpuMs.toFixed(3)} ms of CPU each`,
    );
  }
  const [without = [], archived = []] = sums.map(({ rates }) => rates);
  const share = mean(archived) / mean(without);
  const error =
    standardError(archived.map((rate, at) => rate - share * (without[at] ?? NaN))) / mean(without);
  print(
    `  ${share.toFixed(3)} times the rate (standard error ${error.toFixed(3)}); at most ${sums[1]?.lag} s behind at the end of a turn`,
  );
  if (share < targetShare) process.exitCode = 1;
}

await sleep(settleMs);
const before = await Promise.all(stores.map(writtenBytes));
await sleep(1000 * Number(values.idle));
for (const [at, store] of stores.entries()) {
  const bytes = (await writtenBytes(store)) - (before[at] ?? NaN);
  print(`idle, ${store.name}: ${(bytes / 1024 / Number(values.idle)).toFixed(1)} KiB written a second`);
}

/**
 * Compares small objects through a gateway on both metadata engines: `node tests/bench/engines.ts [--seconds 3]`. Two
 * clusters of five nodes get the same load in turns. One has three s3db replicas, the other one PostgreSQL server.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { postgresPrograms } from '../harness/postgres_server.ts';
import { LoadGenerator } from './load_generator.ts';
import { median, type Measured } from './measured.ts';
import { S3Loads, small } from './peers/loads.ts';
import { startOnPostgres, startS3d } from './peers/s3d.ts';
import type { RunningStore } from './peers/store.ts';
import { print } from './print.ts';

const rounds = 3;
const target = 0.8;
const seconds = Number(parseArgs({ options: { seconds: { type: 'string', default: '3' } } }).values.seconds);

if (postgresPrograms() === undefined || !(await LoadGenerator.available())) {
  print('objects on PostgreSQL are not measured: that needs PostgreSQL and go (Debian: postgresql, golang)');
  process.exit();
}
const directory = await mkdtemp(join(tmpdir(), 's3d-engines-'));
const stores: RunningStore[] = [];
try {
  const generator = await LoadGenerator.build(directory);
  stores.push(await startS3d('http3'));
  stores.push(await startOnPostgres());
  const loads = await Promise.all(
    stores.map((store) => S3Loads.prepare({ ...store, urls: store.urls.slice(0, 1) }, generator)),
  );
  for (const operation of ['put', 'get'] as const) {
    const runs = loads.map((): Measured[] => []);
    for (let round = 0; round <= rounds; round++) {
      for (const [at, load] of loads.entries())
        runs[at]!.push(await load.send({ ...small, operation }, seconds));
    }
    // The first round warms up.
    const [s3db, postgres] = runs.map((all) => median(all.slice(1))) as [Measured, Measured];
    const ratio = postgres.perSecond / s3db.perSecond;
    const shown = ({ perSecond, p99Ms }: Measured): string =>
      `${Math.round(perSecond)}/s, p99 ${p99Ms.toFixed(0)} ms`;
    print(
      `${operation.toUpperCase()} 4 KiB  s3db ${shown(s3db)}  PostgreSQL ${shown(postgres)}  ratio ${ratio.toFixed(2)}, target ${target}: ${ratio >= target ? 'reached' : 'MISSED'}`,
    );
  }
} finally {
  for (const store of stores) await store.stop();
  await rm(directory, { recursive: true });
}

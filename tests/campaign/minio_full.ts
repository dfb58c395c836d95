/** `make minio-full`: moves in from disks that the real MinIO has filled to 90%. */
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { moveFromFullDisks } from '../harness/migration/full_disks.ts';
import { moveFromFullHosts } from '../harness/migration/full_hosts.ts';
import { Random } from '../sim/random.ts';
import { readSeed } from './seed.ts';

const { values } = parseArgs({ options: { disks: { type: 'string' }, seed: { type: 'string' } } });
const layout = z.enum(['1', '4', '8', '4x1', '4x2']).default('4').parse(values.disks);
const seed = readSeed(values.seed);
/** A tenth of a disk must be more than s3d keeps free. */
const diskGibibytes = layout === '1' ? 2 : 7;

function say(line: string): void {
  process.stdout.write(`${(performance.now() / 1000).toFixed(0).padStart(5)} s  ${line}\n`);
}

say(`make minio-full DISKS=${layout} SEED=${seed}, with ${diskGibibytes} GiB on each disk`);
const options = { diskBytes: diskGibibytes * 1024 ** 3, random: new Random(seed), say };
if (layout === '4x1' || layout === '4x2') {
  const steps = await moveFromFullHosts({ ...options, disksPerHost: layout === '4x1' ? 1 : 2 });
  say(`${steps} steps of the client`);
} else {
  const move = await moveFromFullDisks({ ...options, disks: Number(layout), faults: 8 });
  say(
    `${move.kills} kills and ${move.cuts} power cuts, of which ${move.tornBatches} left a key on only some disks`,
  );
  say(
    `${move.steps} steps of clients; ${move.outlastingDownloads} downloads outlasted MinIO's files of their object`,
  );
}

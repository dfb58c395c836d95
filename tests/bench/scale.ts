/**
 * `make bench-scale`: measures each background job and each start at several sizes of the store, as rows read and CPU
 * time, and says whether the cost grows as it may. Each file in scale/jobs/ measures one subject.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import type { Figure, JobBenchmark } from './scale/figures.ts';
import { print } from './print.ts';

const { values } = parseArgs({
  options: {
    objects: { type: 'string', default: '1e5,1e6' },
    only: { type: 'string', default: '' },
    'metadata-only': { type: 'boolean', default: false },
    child: { type: 'string' },
  },
});
const jobsDirectory = join(import.meta.dirname, 'scale', 'jobs');
const sizes = values.objects.split(',').map(Number);
/** A cost counts as flat or linear if it is at most this many times what that would mean. */
const allowedFactor = 2;
/** The options that bin/s3d gives to Node.js, so that collecting garbage costs what it does in a server. */
const heapOptions = ['--external-memory-accounted-in-global-limit', '--max-semi-space-size=8'];

if (values.child === undefined) await measureAll();
else await measureOne(values.child);

async function measureOne(job: string): Promise<void> {
  const { benchmark } = (await import(join(jobsDirectory, `${job}.ts`))) as { benchmark: JobBenchmark };
  const directory = await mkdtemp(join(tmpdir(), 's3d-scale-'));
  try {
    const isWanted = benchmark.needsOnlyMetadata || !values['metadata-only'];
    print(JSON.stringify(isWanted ? await benchmark.measure({ objects: sizes[0] ?? 0, directory }) : []));
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function measureAll(): Promise<void> {
  const all = (await readdir(jobsDirectory)).map((file) => basename(file, '.ts'));
  print(`${'objects'.padStart(10)} ${'rows read'.padStart(11)} ${'CPU ms'.padStart(9)}  job`);
  for (const job of values.only === '' ? all : values.only.split(',')) {
    const smallest = new Map<string, { readonly figure: Figure; readonly objects: number }>();
    for (const objects of sizes) {
      for (const figure of await inChild(job, objects)) {
        const first = smallest.get(figure.name);
        if (first === undefined) smallest.set(figure.name, { figure, objects });
        const verdict = first && growthOf(first.figure, { figure, times: objects / first.objects });
        const columns = [column(objects, 10), column(figure.rowsRead, 11), column(figure.cpuMs, 9)];
        print(`${columns.join(' ')}  ${[figure.name, figure.note, verdict].filter(Boolean).join('; ')}`);
      }
    }
  }
}

/** Each measurement gets a new process, so that none inherits another's heap or compiled code. */
async function inChild(job: string, objects: number): Promise<readonly Figure[]> {
  const flags = values['metadata-only'] ? ['--metadata-only'] : [];
  const args = [
    '--expose-gc',
    ...heapOptions,
    import.meta.filename,
    '--child',
    job,
    '--objects',
    String(objects),
    ...flags,
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as Figure[];
}

function growthOf(small: Figure, large: { readonly figure: Figure; readonly times: number }): string {
  const { figure, times } = large;
  if (figure.growth === undefined) return '';
  const limit = allowedFactor * (figure.growth === 'flat' ? 1 : times);
  const factors = (['rowsRead', 'cpuMs', 'wallMs'] as const).flatMap((cost) => {
    const [before, now] = [small[cost], figure[cost]];
    return before === undefined || now === undefined ? [] : [Math.max(now, 1) / Math.max(before, 1)];
  });
  const factor = Math.max(...factors);
  if (factor > limit) process.exitCode = 1;
  return `${factor.toFixed(1)} times the cost: ${factor > limit ? 'NOT ' : ''}${figure.growth}`;
}

function column(value: number | undefined, width: number): string {
  return (value === undefined ? '-' : Math.round(value).toLocaleString('en')).padStart(width);
}

/** `node packaging/image/run.ts [--target minio] FILE [CHECKOUT]` builds an image of the Dockerfile, and writes it as an OCI archive. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { writeArchive } from './archive.ts';
import { machineProblems, runStages } from './stages.ts';

/** The file gets its name only when it is complete. */
async function buildArchive(
  file: string,
  { checkout, target }: { readonly checkout: string; readonly target: string | undefined },
): Promise<void> {
  const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string };
  const reused = existsSync(join(checkout, 'node_modules')) ? { 'npm ci': 'node_modules' } : {};
  const names = target === undefined ? [`s3d:${version}`] : [`s3d:${version}-${target}`, `s3d:${target}`];
  const work = mkdtempSync(join(tmpdir(), 's3d-image-'));
  const partial = `${file}.part`;
  mkdirSync(dirname(file), { recursive: true });
  try {
    const image = await runStages(work, { checkout, reused, target });
    writeArchive({ ...image, names }, { file: partial, folder: join(work, 'layout') });
    renameSync(partial, file);
  } finally {
    for (const path of [work, partial]) rmSync(path, { recursive: true, force: true });
  }
  process.stdout.write(`${file}: ${names.join(', ')}\n`);
}

const { values, positionals } = parseArgs({
  options: { target: { type: 'string' } },
  allowPositionals: true,
});
const [file, checkout = join(import.meta.dirname, '../..'), ...rest] = positionals;
const problems = machineProblems();
if (file === undefined || rest.length > 0) {
  process.stderr.write('usage: node packaging/image/run.ts [--target minio] FILE [CHECKOUT]\n');
  process.exitCode = 64;
} else if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`);
  process.exitCode = 1;
} else {
  await buildArchive(file, { checkout, target: values.target });
}

/**
 * Runs a functional suite of MinIO's against the real MinIO and against s3d, and prints the cases that pass on MinIO alone.
 *
 * The suite is a checkout of your own; nothing of it is kept here. Logs and outcomes go to artifacts/conformance/minio-<sdk>/,
 * where those of a server that isn't run again stay. Exit code 0 says that the suite ran to its end, not that all cases passed.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { installConda } from '../../e2e/programs.ts';
import type { CaseOutcome } from '../outcomes.ts';
import { suiteOf } from './suites.ts';

const { values: flags } = parseArgs({
  options: {
    sdk: { type: 'string', default: '' },
    suite: { type: 'string', default: '' },
    server: { type: 'string', multiple: true, default: ['minio', 's3d'] },
    disks: { type: 'string', default: '1' },
    cases: { type: 'string', default: '.' },
  },
});
const directory = resolve(`artifacts/conformance/minio-${flags.sdk}`);
const maxReasonLength = 300;
await main();

async function main(): Promise<void> {
  const suite = suiteOf(flags.sdk, directory);
  if (suite === undefined || flags.suite === '' || flags.server.some((name) => !/^(?:minio|s3d)$/.test(name)))
    throw new Error(
      'usage: run.ts --sdk go|js|py|mc --suite CHECKOUT [--server minio|s3d] [--disks N] [--cases REGEX]',
    );
  await mkdir(directory, { recursive: true });
  await installConda('minio', 'minio-server');
  await suite.prepare?.(flags.suite);
  for (const [program, ...args] of suite.install)
    execFileSync(program, args, { cwd: flags.suite, stdio: 'inherit' });
  for (const server of flags.server) {
    const run = [join(import.meta.dirname, 'one_run.ts'), JSON.stringify({ ...flags, server, directory })];
    // The suites know MinIO's public server, so they get a network with nothing but loopback.
    const isolated = ['--net', '--map-root-user', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
    execFileSync('unshare', [...isolated, process.execPath, ...run], { stdio: 'inherit' });
  }
  print({ minio: await outcomesOf('minio'), s3d: await outcomesOf('s3d') });
}

async function outcomesOf(server: string): Promise<CaseOutcome[]> {
  const file = join(directory, `${server}.json`);
  const all = existsSync(file) ? (JSON.parse(await readFile(file, 'utf8')) as CaseOutcome[]) : [];
  return all.filter(({ name }) => new RegExp(flags.cases).test(name));
}

function print(outcomes: Record<'minio' | 's3d', readonly CaseOutcome[]>): void {
  for (const [server, cases] of Object.entries(outcomes)) {
    const counts = ['passed', 'failed', 'skipped'].map(
      (outcome) => `${cases.filter((one) => one.outcome === outcome).length} ${outcome}`,
    );
    process.stdout.write(`${server}: ${counts.join(', ')}\n`);
  }
  if (outcomes.minio.length === 0 || outcomes.s3d.length === 0) return;
  process.stdout.write('Passed on MinIO alone:\n');
  for (const { name } of outcomes.minio.filter(({ outcome }) => outcome === 'passed')) {
    const { outcome = 'not run', reason = '' } = outcomes.s3d.find((one) => one.name === name) ?? {};
    if (outcome === 'passed') continue;
    process.stdout.write(`${outcome}\t${name}\t${reason.replace(/\s+/g, ' ').slice(0, maxReasonLength)}\n`);
  }
}

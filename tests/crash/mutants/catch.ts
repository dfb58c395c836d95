import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { mutants, type Mutant } from './mutants.ts';

const run = new URL('../run.ts', import.meta.url);
const install = new URL('install.ts', import.meta.url).href;
const vitest = fileURLToPath(new URL('../../../node_modules/vitest/vitest.mjs', import.meta.url));
const config = fileURLToPath(new URL('vitest.config.ts', import.meta.url));
const points = 40_000;
/** Time limit in seconds for a slow machine. Normally, a search ends at the limit of points. */
const seconds = 600;

/**
 * Runs the crash tests with each mutant.
 * @returns whether all mutants were found
 */
export async function catchMutants(print: (line: string) => void, only?: string): Promise<boolean> {
  const waiting = mutants.filter((mutant) => only === undefined || only === revealedBy(mutant));
  if (waiting.length === 0) throw new RangeError(`--only takes 'histories' or 'tests', not '${only}'`);
  let missed = 0;
  await Promise.all(
    Array.from({ length: availableParallelism() }, async () => {
      for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
        const found = await (revealedBy(mutant) === 'tests' ? test(mutant) : search(mutant));
        if (found === undefined) missed += 1;
        print(`${mutant.name}: ${found ?? 'NOT FOUND'}`);
      }
    }),
  );
  return missed === 0;
}

function revealedBy({ only }: Mutant): 'tests' | 'histories' {
  return only.endsWith('.test.ts') ? 'tests' : 'histories';
}

/**
 * Returns the name of the first test that fails with the bug.
 * @throws if the tests can't be run
 */
async function test(mutant: Mutant): Promise<string | undefined> {
  const args = [vitest, 'run', '--config', config, '--reporter', 'tap-flat'];
  const env = { ...process.env, S3D_MUTANT: mutant.name };
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, { env, maxBuffer: 64 * 1024 * 1024 }, (_, stdout) => resolve(stdout));
  });
  if (!/^(?:not )?ok \d+ - /m.test(output)) throw new Error(`${mutant.name}: ${output.slice(0, 2000)}`);
  return /^not ok \d+ - (.*?)(?: # time=.*)?$/m.exec(output)?.[1];
}

/**
 * Returns the error that revealed the bug.
 * @throws if the bug can't be inserted
 */
async function search(mutant: Mutant): Promise<string | undefined> {
  const args = [
    '--points',
    String(points),
    '--seconds',
    String(seconds),
    '--step',
    '1',
    '--only',
    mutant.only,
  ];
  const child = fork(run, args, {
    execArgv: ['--import', install],
    env: { ...process.env, S3D_MUTANT: mutant.name },
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  if (child.stderr === null) throw new Error('stderr is not piped');
  const exited = once(child, 'exit') as Promise<[number | null]>;
  const [output, [code]] = await Promise.all([text(child.stderr), exited]);
  if (code === 0) return undefined;
  const found = /^Error: ((?:log|shard store), seed .*)$/m.exec(output)?.[1];
  if (found === undefined) throw new Error(`${mutant.name}: ${output.slice(0, 2000)}`);
  return found.slice(0, 160);
}

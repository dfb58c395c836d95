/**
 * `make recipes` runs the recipes of the manual as they are printed, and checks their
 * results. README.md in this folder describes how.
 */
import { parseArgs } from 'node:util';
import { allRecipes } from './all.ts';
import { unsetVariables } from './programs.ts';
import { Runner } from './runner.ts';

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(64);
}

const { backend, only } = parseArgs({
  options: { backend: { type: 'string', default: 'filesystem' }, only: { type: 'string', default: '' } },
}).values;
if (backend !== 'filesystem' && backend !== 'distributed') refuse('BACKEND is filesystem or distributed');
const names = allRecipes.map(({ name }) => name);
const wanted = only === '' ? names : only.split(',');
for (const name of wanted) if (!names.includes(name)) refuse(`'${name}' is none of: ${names.join(', ')}`);
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

const counts = { passed: 0, failed: 0, notRun: 0 };
const runner = await Runner.start(backend);
try {
  for (const recipe of allRecipes.filter(({ name }) => wanted.includes(name))) {
    const unset = unsetVariables(recipe.needs);
    if (unset.length > 0) {
      counts.notRun++;
      print(`${recipe.name}: not run: set ${unset.join(' and ')} (see tests/recipes/README.md)`);
      continue;
    }
    const startedAt = performance.now();
    try {
      const versions = await runner.run(recipe);
      counts.passed++;
      print(`${recipe.name}: passed in ${Math.round((performance.now() - startedAt) / 1000)} s: ${versions}`);
    } catch (error) {
      counts.failed++;
      print(`${recipe.name}: FAILED: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
} finally {
  await runner.stop();
}
print(`${counts.passed} passed, ${counts.failed} failed, ${counts.notRun} not run`);
process.exitCode = counts.failed === 0 ? 0 : 1;

/**
 * Compares reasons.toml with the outcomes of the last runs in artifacts/conformance/<backend>.txt:
 *
 *   node tests/conformance/check.ts
 *
 * Each case that failed or was skipped on a backend must have one reason. Each case with a
 * reason must have failed or been skipped on some backend. The figures must be those of the runs. Otherwise the exit
 * code is 1.
 */
import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parts, runName } from './parts.ts';
import { listedCases, reasons } from './reasons.ts';

const backends = ['filesystem', 'distributed', 'postgres'] as const;
const outcomes = ['passed', 'failed', 'skipped'] as const;

interface RunOutcomes {
  readonly backend: string;
  readonly cases: ReadonlyMap<string, string>;
}

const runs = await readRuns();
const differences = [...wrongCases(listedCases, runs), ...runs.flatMap(wrongFigures)];
for (const difference of differences) process.stdout.write(`${difference}\n`);
if (runs.length === 0) process.stdout.write('there are no outcomes: run the suite first\n');
process.exitCode = differences.length > 0 || runs.length === 0 ? 1 : 0;

async function readRuns(): Promise<readonly RunOutcomes[]> {
  const found: RunOutcomes[] = [];
  for (const backend of backends.flatMap((one) => Object.keys(parts).map((part) => runName(one, part)))) {
    const file = join('artifacts/conformance', `${backend}.txt`);
    const exists = await access(file).then(
      () => true,
      () => false,
    );
    if (!exists) continue;
    const lines = (await readFile(file, 'utf8')).trimEnd().split('\n');
    const cases = lines.map((line): [string, string] => {
      const [outcome = '', name = ''] = line.split('\t');
      return [name, outcome];
    });
    found.push({ backend, cases: new Map(cases) });
  }
  return found;
}

function wrongCases(listed: readonly string[], of: readonly RunOutcomes[]): string[] {
  const wrong: string[] = [];
  for (const name of listed) {
    const ran = of.filter(({ cases }) => cases.has(name));
    if (ran.length > 0 && ran.every(({ cases }) => cases.get(name) === 'passed'))
      wrong.push(`listed, but passes: ${name}`);
  }
  for (const { backend, cases } of of) {
    for (const [name, outcome] of cases) {
      if (outcome !== 'passed' && !listed.includes(name))
        wrong.push(`${outcome} on ${backend}, not listed: ${name}`);
    }
  }
  return wrong;
}

/**
 * Returns the figures of a backend that differ from the recorded ones: its name, and the number of cases with each outcome.
 */
function wrongFigures({ backend, cases }: RunOutcomes): string[] {
  const counted = outcomes.map((outcome) => [...cases.values()].filter((one) => one === outcome).length);
  const given = outcomes.map((outcome) => reasons.outcomes[backend]?.[outcome]);
  if (given.join() === counted.join()) return [];
  return [
    `${backend}: ${outcomes.map((outcome, i) => `${counted[i]} ${outcome}`).join(', ')}; reasons.toml says otherwise`,
  ];
}

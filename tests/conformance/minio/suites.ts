/** How each of MinIO's suites is installed and started, and how its report is read. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { installConda } from '../../e2e/programs.ts';
import type { CaseOutcome } from '../outcomes.ts';

export type Command = readonly [string, ...string[]];

/** The commands run in the checkout. The variable CASES is a regular expression for the names of the cases to run. */
export interface Suite {
  /** Writes a changed copy of the suite. */
  prepare?(checkout: string): Promise<void>;
  readonly install: readonly Command[];
  readonly command: Command;
  outcomes(outputFile: string): Promise<readonly CaseOutcome[]>;
}

/** minio-py has no setting to continue after a failure. It reports the case first and then raises `TestFailed`. */
const pythonDriver = `
import contextlib, os, re
from tests.functional import tests
call = tests._call_test
def call_and_continue(*args, **kwargs):
    if not re.search(os.environ['CASES'], args[0].__name__):
        return
    with contextlib.suppress(tests.TestFailed):
        call(*args, **kwargs)
tests._call_test = call_and_continue
tests.main()
`;

/** The command line of the suite's Mocha does not load in Node 26, but its API does. */
const mochaDriver = `
const Mocha = require('mocha');
new Mocha({ grep: new RegExp(process.env.CASES), reporter: 'json', reporterOption: { output: process.argv[1] } })
  .addFile('tests/functional/functional-tests.js')
  .run(() => process.exit(0));
`;

/** mc's script ends at the first failure, so each case gets a shell of its own. */
const shellDriver = `
cd "$TMPDIR" && ln -s "$mc" mc && mkdir data || exit
MINT_DATA_DIR=$TMPDIR/data
object_name=left-by-an-earlier-case
run_case() {
  [[ $1 =~ $CASES ]] || return 0
  if out=$("$1" 2>&1); then status=PASS; else status=FAIL; fi
  jq -cn --arg name "$1" --arg status $status --arg error "$out" '$ARGS.named'
}
`;

/** Returns the suite of an SDK, which keeps what it builds and reports in `directory`. */
export function suiteOf(sdk: string, directory: string): Suite | undefined {
  switch (sdk) {
    case 'go': {
      const program = join(directory, 'functional_tests');
      return {
        async prepare(checkout) {
          const source = await readFile(join(checkout, 'functional_tests.go'), 'utf8');
          const chosen = source
            .replace('import (', 'import chooser "regexp"\n$&')
            .replace(
              /^\t+(test\w+)\(\)$/gm,
              'if chooser.MustCompile(os.Getenv("CASES")).MatchString("$1") { $1() }',
            );
          await writeFile(`${program}.go`, chosen);
        },
        install: [['go', 'build', '-o', program, `${program}.go`]],
        command: [program],
        outcomes: mintOutcomes,
      };
    }
    case 'mc': {
      const script = join(directory, 'functional-tests.sh');
      return {
        async prepare(checkout) {
          const mc = await installConda('mc', 'minio-client', { ignoresPath: true });
          const source = await readFile(join(checkout, 'functional-tests.sh'), 'utf8');
          await writeFile(
            script,
            `mc='${mc}'${shellDriver}${source.replace(/^\t+(test_\w+)$/gm, 'run_case $1')}`,
          );
        },
        install: [],
        command: ['bash', script],
        outcomes: mintOutcomes,
      };
    }
    case 'js': {
      const report = join(directory, 'mocha.json');
      return {
        install: [['npm', 'install', '--no-save', '--ignore-scripts', '--no-audit', '--no-fund']],
        command: [
          process.execPath,
          // The suite is written for Babel, so Node must not load it as a module itself.
          '--no-experimental-strip-types',
          '--no-experimental-detect-module',
          '--require=./babel-register.js',
          '--eval',
          mochaDriver,
          report,
        ],
        outcomes: () => mochaOutcomes(report),
      };
    }
    case 'py': {
      const venv = join(directory, 'venv');
      return {
        install: [
          ['python3', '-m', 'venv', venv],
          [join(venv, 'bin/pip'), 'install', '--quiet', '--disable-pip-version-check', '.'],
        ],
        command: [join(venv, 'bin/python'), '-u', '-c', pythonDriver],
        outcomes: mintOutcomes,
      };
    }
    default:
      return undefined;
  }
}

interface MintRecord {
  /** Absent in what Go's libraries log. */
  readonly name?: string;
  readonly status: 'PASS' | 'FAIL' | 'NA';
  readonly alert?: string;
  readonly message?: string;
  readonly error?: string;
}

/**
 * Reads the format of Mint, MinIO's test framework: a line of JSON for each result. A case can report many results,
 * even a success after a failure, so each name counts once, with the first of its worst results.
 */
async function mintOutcomes(file: string): Promise<readonly CaseOutcome[]> {
  const outcomes = { PASS: 'passed', FAIL: 'failed', NA: 'skipped' } as const;
  const severity = { passed: 0, skipped: 1, failed: 2 };
  const cases = new Map<string, CaseOutcome>();
  const lines = (await readFile(file, 'utf8')).split('\n').filter((line) => line.startsWith('{'));
  for (const line of lines) {
    const record = JSON.parse(line) as MintRecord;
    if (record.name === undefined) continue;
    const name = record.name.replace(/^minio-\w+: ?/, '');
    const outcome = outcomes[record.status];
    const known = cases.get(name);
    if (known !== undefined && severity[known.outcome] >= severity[outcome]) continue;
    const reason = [record.alert, record.message, record.error].filter(Boolean).join(': ');
    cases.set(name, { name, outcome, reason });
  }
  return [...cases.values()];
}

type MochaReport = Record<
  'passes' | 'failures' | 'pending',
  readonly { readonly fullTitle: string; readonly err: { readonly message?: string } }[]
>;

async function mochaOutcomes(file: string): Promise<readonly CaseOutcome[]> {
  const report = JSON.parse(await readFile(file, 'utf8')) as MochaReport;
  const listed = (list: keyof MochaReport, outcome: CaseOutcome['outcome']): CaseOutcome[] =>
    report[list].map(({ fullTitle, err }) => ({ name: fullTitle, outcome, reason: err.message ?? '' }));
  return [...listed('passes', 'passed'), ...listed('failures', 'failed'), ...listed('pending', 'skipped')];
}

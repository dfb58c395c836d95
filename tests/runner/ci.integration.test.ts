import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { filesOfSlice, slices } from '../e2e/slices.ts';
import { integrationTestsOf, longTests } from './long_tests.ts';
import { filesOf, root } from './tiers.ts';

describe('.ci/run --full', () => {
  const stages = () => execFileSync('bash', ['.ci/run', '--full', '--list'], { cwd: root, encoding: 'utf8' });

  it('runs each end-to-end test once; a new one needs a place in tests/e2e/slices.ts', () => {
    const names = [...stages().matchAll(/make e2e SLICE=(\S+)/g)].map(([, name]) => name!);
    expect(names.toSorted()).toEqual(Object.keys(slices).toSorted());
    expect(names.flatMap(filesOfSlice).toSorted()).toEqual(filesOf('e2e').toSorted());
  });

  it('runs each integration test in the gate or in a slice', () => {
    const names = [...stages().matchAll(/make integration SLICE=(\S+)/g)].map(([, name]) => name!);
    expect(names.flatMap(integrationTestsOf).toSorted()).toEqual(filesOf('integration').toSorted());
  });

  it('runs the long unit tests in the gate', () => {
    expect(stages()).toMatch(/^gate +test +make test ALL=1 /m);
    expect(filesOf('unit')).toEqual(expect.arrayContaining([...longTests]));
  });

  it('has the slices that CONTRIBUTING.md describes', () => {
    const described = readFileSync(join(root, 'CONTRIBUTING.md'), 'utf8').match(/(?<=^\| `)[a-z]+(?=` \|)/gm);
    expect(new Set(stages().match(/^\S+/gm))).toEqual(new Set(['setup', ...described!]));
  });
});

describe('the stages of CI', () => {
  let folder: string;
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
      cwd: folder,
      encoding: 'utf8',
    });

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 's3d-ci-'));
    writeFileSync(join(folder, '.gitignore'), 'artifacts\n');
    git('init', '--quiet');
    git('add', '.');
    git('commit', '--quiet', '--no-gpg-sign', '--message', 'first');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** Runs a gate and the slices a and b, which pass, and further stages. Returns the status and the last line. */
  function run(more: string, ...args: string[]): [number | null, string] {
    const script = `set -euo pipefail; source "$0"; read_options "$@"
      stage setup install 5 '' true; stage gate test 5 '' true; stage a a-1 5 '' true; stage b b-1 5 '' true
      ${more}
      run_stages`;
    const words = ['-c', script, join(root, '.ci/stages.sh'), ...args];
    const { status, stdout, stderr } = spawnSync('bash', words, {
      cwd: folder,
      encoding: 'utf8',
      timeout: 100_000,
    });
    return [
      status,
      (stdout || stderr)
        .trim()
        .split('\n')
        .at(-1)!
        .replace(/^[\da-f]{8}/, 'HEAD'),
    ];
  }

  it('are the gate and the slice of the commit, and the last line names the others', () => {
    const [one, other] =
      parseInt(git('rev-parse', 'HEAD').slice(0, 7), 16) % 2 === 0 ? ['a', 'b'] : ['b', 'a'];
    expect(run('other_targets=long')).toEqual([
      0,
      `HEAD: Passed: gate ${one}. Not run: slices ${other}; make long.`,
    ]);
  });

  it('wait only for stages that run', () => {
    const stages = `stage a a-2 5 'test b-*' 'touch artifacts/made'; stage a a-3 5 'a-*' 'rm artifacts/made'`;
    expect(run(stages, '--slice', 'a')).toEqual([0, 'HEAD: Passed: a. Not run: slices gate b.']);
  });

  it('take no result from an earlier run', () => {
    const stage = `stage a once 5 '*' 'mkdir artifacts/once'`;
    expect(run(stage, '--full')).toEqual([0, 'HEAD: Passed: gate a b.']);
    expect(run(stage, '--full')).toEqual([1, 'HEAD: FAILED: once. Passed: gate b.']);
  });

  it('stop at a failure, unless they get -k', () => {
    const stages = `stage a bad 5 '*' 'false | true'; stage b later 5 bad true`;
    expect(run(stages, '--full')).toEqual([1, 'HEAD: FAILED: bad. Passed: gate. Not run: stages later.']);
    expect(run(stages, '--full', '-k')).toEqual([1, 'HEAD: FAILED: bad. Passed: gate b.']);
  });

  it.each(['stage', 'background'])('fail at their deadline: %s', (kind) => {
    const stage = `${kind} a hangs 5 '*' 'trap "exit 0" TERM; sleep 600'; seconds_left[hangs]=1`;
    expect(run(stage, '--full')).toEqual([1, 'HEAD: FAILED: hangs. Passed: gate b.']);
  });

  it('have not passed if the run is interrupted', () => {
    const stage = `stage a cut 5 '*' "kill $$; sleep 600"`;
    expect(run(stage, '--full')).toEqual([1, 'HEAD: INTERRUPTED. Passed: gate b. Not run: stages cut.']);
  });

  it('count the skipped tests', () => {
    const stage = String.raw`stage a skips 5 '' 'printf "skipped tests:\n  one\n  two\nend\n  three\n"'`;
    expect(run(stage, '--full')[1]).toContain('Not run: skipped tests (2, listed above).');
  });

  it('speak for the commit only if the checkout is unchanged', () => {
    expect(run(`stage a edits 5 '' 'touch new'`, '--full')[1]).toMatch(/^HEAD, changed during the run:/);
    expect(run('', '--full')[1]).toMatch(/^HEAD with uncommitted changes \(\w+\):/);
    expect(run(`stage a edits 5 '' 'echo >> .gitignore'`, '--full')[1]).toContain('changed during the run');
  });

  it('refuse unknown names before anything runs', () => {
    expect(run('', '--slice', 'c')).toEqual([64, "there is no slice 'c'; choose from: gate a b"]);
    expect(run('stage a x 5 y true')).toEqual([64, 'the stage x waits for y, which is no earlier stage']);
    expect(existsSync(join(folder, 'artifacts'))).toBe(false);
  });
});

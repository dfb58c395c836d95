import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

const vitest = 'node_modules/vitest/vitest.mjs';
const config = 'tests/runner/testing/example.config.ts';

function run(
  strict: string,
  ...args: readonly string[]
): { readonly status: number | null; readonly out: string } {
  const env = { ...process.env, S3D_FAIL_ON_SKIPPED: strict };
  const options = { env, encoding: 'utf8', timeout: 25_000 } as const;
  const { status, stdout } = spawnSync(
    process.execPath,
    [vitest, 'run', '--config', config, ...args],
    options,
  );
  return { status, out: stdout };
}

const listed = '  tests/runner/testing/example.ts > listed (needs a reason)\n';
const other = '  tests/runner/testing/example.ts > not listed: another reason\n';

it('prints which tests were skipped, and why', () => {
  expect(run('', 'example.ts')).toEqual({ status: 0, out: `skipped tests:\n${listed}${other}` });
});

it('makes the run of CI fail for a skipped test that is not listed', () => {
  const { status, out } = run('1', 'example.ts');
  expect(status).toBe(1);
  expect(out).toMatch(new RegExp(`allowed_skips.ts:\n${other}$`));
});

it('says nothing about tests that were not chosen', () => {
  expect(run('1', 'example.ts', '-t', 'runs')).toEqual({ status: 0, out: '' });
});

it('ends with the tests and hooks that have failed, and with unhandled errors', () => {
  const { status, out } = run('');
  expect(status).toBe(1);
  expect(out.trimEnd().split('\n').slice(-7)).toEqual([
    'failures (3):',
    '  tests/runner/testing/failing.ts > a suite',
    '    from a hook (failing.ts:7)',
    '  tests/runner/testing/failing.ts > fails',
    '    expected 1 to be 2 // Object.is equality (failing.ts:4)',
    '  unhandled error',
    '    never awaited (failing.ts:8)',
  ]);
});

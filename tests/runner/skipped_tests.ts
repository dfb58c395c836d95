import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node';

export interface AllowedSkip {
  /** Beginning of the test's file and name, as the reporter prints them. */
  readonly test: string;
  /** Why CI need not run it. */
  readonly why: string;
}

/**
 * Prints which tests were skipped, and why. With `S3D_FAIL_ON_SKIPPED=1`, as CI sets it, the run fails if one of them
 * is not in the list.
 */
export class SkippedTests implements Reporter {
  readonly #allowed: readonly AllowedSkip[];
  readonly #isStrict: boolean;
  #vitest: Vitest | undefined;

  constructor(
    allowed: readonly AllowedSkip[],
    options: { readonly isStrict: boolean } = { isStrict: process.env['S3D_FAIL_ON_SKIPPED'] === '1' },
  ) {
    this.#allowed = allowed;
    this.#isStrict = options.isStrict;
  }

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    // With `-t`, all tests with other names count as skipped.
    if (this.#vitest?.getGlobalTestNamePattern() !== undefined) return;
    const skipped = modules.flatMap((module) => [...module.children.allTests('skipped')]);
    if (skipped.length === 0) return;
    const unexpected = skipped.filter(
      (test) => !this.#allowed.some((one) => nameOf(test).startsWith(one.test)),
    );
    process.stdout.write(`skipped tests:\n${skipped.map(lineOf).join('')}`);
    if (!this.#isStrict || unexpected.length === 0) return;
    process.exitCode = 1;
    process.stdout.write(
      `these must run here, or be listed in tests/runner/allowed_skips.ts:\n${unexpected.map(lineOf).join('')}`,
    );
  }
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}

/** Returns the name with the reason, which is in the name or was given to `skip`. */
function lineOf(test: TestCase): string {
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : undefined;
  return `  ${nameOf(test)}${note === undefined ? '' : `: ${note}`}\n`;
}

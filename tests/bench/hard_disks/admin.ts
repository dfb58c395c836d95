/** Reads the metrics of s3d, and runs its commands. */
import assert from 'node:assert/strict';
import { rawRequest } from '../../harness/raw_request.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { testKeys } from '../../harness/test_config.ts';
import { address } from './client.ts';
import type { Store } from './store.ts';

/** Metrics of one moment. */
export class Metrics {
  readonly #lines: readonly string[];

  private constructor(text: string) {
    this.#lines = text.split('\n');
  }

  static async read(): Promise<Metrics> {
    const auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`;
    const { status, text } = await rawRequest(
      { host: address.host, port: address.port + 1000, auth, signal: AbortSignal.timeout(120_000) },
      { target: '/metrics', isAnonymous: true },
    );
    assert.equal(status, 200, `/metrics answered ${status}`);
    return new Metrics(text);
  }

  /** Returns the values of the metrics whose lines begin like this, by their names with labels. */
  values(beginning: string): Map<string, number> {
    const lines = this.#lines.filter((line) => line.startsWith(beginning));
    return new Map(
      lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]),
    );
  }

  /** Returns the sum of the metrics whose lines begin like this, or NaN if there are none, so that no comparison holds. */
  sum(beginning: string): number {
    const values = [...this.values(beginning).values()];
    return values.length === 0 ? NaN : values.reduce((total, value) => total + value);
  }
}

/** Runs a command of s3d that must succeed, and returns its output. */
export function command(store: Store, ...args: string[]): Promise<string> {
  return s3dOutput(args, store.launcher);
}

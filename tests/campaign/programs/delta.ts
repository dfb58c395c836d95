import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { runCommand } from '../../e2e/clients/command.ts';
import { awsEnvironment } from '../../harness/endpoint.ts';
import { provide } from '../../recipes/programs.ts';
import { Violation } from '../operators/violation.ts';
import type { Program, Workplace } from './program.ts';

const keptBatches = 8;
const needs = { pypi: ['deltalake==1.6.6', 'pyarrow==26.0.1'] };

/** The SHA-256 of each batch of rows, by its number. */
type Digests = Record<string, string>;

/** Appends to a Delta table, deletes its oldest rows, compacts and vacuums it. Each commit is a conditional PUT. */
export async function startDelta({ store, bucket, folder }: Workplace): Promise<Program> {
  const path = await provide({ name: 'delta', needs }, folder);
  const env = {
    ...awsEnvironment(store.endpoint),
    SSL_CERT_FILE: store.endpoint.caFile,
    PATH: path.join(':'),
  };
  const committed = new Map<string, string>();

  async function script(command: 'write' | 'read', ...numbers: number[]): Promise<Digests> {
    const args = [
      join(import.meta.dirname, 'delta.py'),
      command,
      `s3://${bucket}/table`,
      ...numbers.map(String),
    ];
    return JSON.parse(await runCommand('python', { args, env })) as Digests;
  }

  async function check(): Promise<string> {
    const [found, expected] = [await script('read'), Object.fromEntries(committed)];
    if (!isDeepStrictEqual(found, expected))
      throw new Violation(
        `the table has ${JSON.stringify(found)}, but ${JSON.stringify(expected)} was committed`,
      );
    return `the table has the last ${committed.size} batches as they were committed`;
  }

  return {
    paceMs: 15_000,
    async step(step) {
      const written = await script('write', step, step - keptBatches + 1);
      for (const [batch, digest] of Object.entries(written)) committed.set(batch, digest);
      committed.delete(`${step - keptBatches}`);
      // Each batch is read before it is deleted.
      if (step % 4 === 3) await check();
    },
    check,
  };
}

/** Sends the same commands of mc and of Python's MinioAdmin to a real MinIO and to s3d, and compares what they print. */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { startSource } from '../../harness/migration/sources.ts';
import { comparable, prepare, run, type Script, type Side } from './script.ts';
import { buckets } from './steps/buckets.ts';
import { identities, identitiesInPython } from './steps/identities.ts';
import { operations } from './steps/operations.ts';
import { startS3d } from './stores.ts';

const scripts: Record<string, Script> = {
  buckets,
  identities,
  identitiesInPython,
  operations,
};

const stack = new AsyncDisposableStack();
let minio: Side;
let ours: Record<string, Side>;

beforeAll(async () => {
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 's3d-mc-'))).path;
  const filesystem = await startS3d('filesystem', stack);
  const far = filesystem.url;
  minio = { ...stack.use(await startSource('minio')), home, far };
  ours = { filesystem, distributed: { ...(await startS3d('distributed', stack)), far } };
}, 300_000);
afterAll(() => stack.disposeAsync());

it.each(Object.entries(scripts))('prints what MinIO prints: %s', { timeout: 600_000 }, async (_, script) => {
  for (const side of [minio, ...Object.values(ours)]) await prepare(side, script);
  for (const step of script.steps) {
    const name = 'mc' in step ? `mc ${step.mc}` : step.python.join('; ');
    const [theirs, ...outcomes] = await Promise.all([
      run(minio, step),
      ...Object.values(ours).map((side) => run(side, step)),
    ]);
    expect
      .soft(theirs.hasFailed, `MinIO: ${name}: ${JSON.stringify(theirs.output)}`)
      .toBe(step.fails === true);
    for (const [at, backend] of Object.keys(ours).entries()) {
      const outcome = outcomes[at];
      const said = outcome?.hasFailed === true ? `: ${JSON.stringify(outcome.output)}` : '';
      expect.soft(comparable(outcome, step), `${backend}: ${name}${said}`).toEqual(comparable(theirs, step));
    }
  }
});

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Hono } from 'hono';
import { Agent, request } from 'undici';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { AdminEnv } from '../../../admin/options.ts';
import type { EngineWorker } from '../../../backend/engine/engine.ts';
import { Job } from '../../../base/async/job.ts';
import { serve } from '../../../cmd/commands/serve.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import type { Feature } from '../../../server/features/feature.ts';
import { features } from '../../../server/features/list.ts';
import { readGauge } from '../../../server/metrics/instruments.ts';
import { testKeys, writeTestConfig } from '../../harness/test_config.ts';

// The server runs in the test's process, which it must not end.
vi.mock(import('../../../server/process/shutdown.ts'), async (original) => ({
  ...(await original()),
  exitWithin: vi.fn(),
}));

/** Returns a feature that notes what happens to it. */
function diary(notes: string[]): Feature<EngineWorker & { readonly pages: number }> {
  return {
    observer: () => (change) => {
      notes.push(`${change.event} ${change.key}`);
      return { operations: [] };
    },
    worker: () => ({
      pages: 7,
      job: new Job({ name: 'diary', scope: 'gateway', unit: 'pages' }),
      start: () => void notes.push('started'),
      close: async () => void notes.push('closed'),
    }),
    metrics: ({ registry, worker }) =>
      readGauge(registry, { name: 's3d_diary_pages', help: 'Pages', read: async () => [[{}, worker.pages]] }),
    warnings: () => async () => ['the diary is full'],
    routes: (_admin, { worker }) => {
      const routes = new Hono<AdminEnv>();
      routes.get('/diary', (c) => c.text(`${worker.pages} pages`));
      return routes;
    },
  };
}

test.for([
  { backend: 'filesystem', nodes: 0, databases: 0 },
  { backend: 'distributed', nodes: 3, databases: 1 },
])('a feature that is only added to the list reaches the $backend backend', async ({ backend, ...size }) => {
  const notes: string[] = [];
  const list = features as (typeof features)[number][];
  list.push(diary(notes));
  onTestFinished(() => void list.pop());
  const config = await writeTestConfig({ ...size, rs: { data: 2, parity: 1 }, top: 'gateways = 1' });
  onTestFinished(() => config.remove());

  const ready = Promise.withResolvers<string>();
  const flags = parseFlags(['-backend', backend, '-config', config.file, '-log-level', 'error'], {});
  const serving = serve(flags, (line) => {
    if (line.startsWith('s3d ready')) ready.resolve(line);
  });
  await Promise.race([ready.promise, serving]);
  try {
    const dispatcher = new Agent({
      connect: { ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) },
    });
    onTestFinished(() => dispatcher.close());
    const administrator = {
      authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}`,
    };
    const send = async (line: string, headers: Record<string, string> = administrator): Promise<string> => {
      const [method = '', path = ''] = line.split(' ');
      const answer = await request(`https://127.0.0.1:${config.port + 1000}${path}`, {
        method,
        headers,
        dispatcher,
      });
      return `${answer.statusCode} ${await answer.body.text()}`;
    };

    await expect.poll(() => send('GET /health/write')).toMatch(/^200/);
    expect(await send('POST /buckets?name=mine')).toMatch(/^20/);
    expect(await send('POST /objects/mine/key')).toMatch(/^20/);
    expect(await send('GET /diary')).toBe('200 7 pages');
    expect(await send('GET /diary', {})).toMatch(/^401/);
    expect(await send('GET /metrics')).toContain('s3d_diary_pages 7');
    expect(await send('GET /jobs')).toContain('"name":"diary"');
    expect(await send('GET /health')).toContain('the diary is full');
  } finally {
    process.emit('SIGTERM', 'SIGTERM');
    expect(await serving).toBe(0);
  }
  expect(notes).toEqual(['started', 'ObjectCreated:Put key', 'closed']);
});

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { stringify } from 'smol-toml';
import { expect, onTestFinished, test } from 'vitest';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { Site } from '../../harness/replication/site.ts';
import { runS3d, type Finished } from '../../harness/run_s3d.ts';
import { otherKeys, type TestConfigOptions } from '../../harness/test_config.ts';
import { refusedEvents, subscribe, upload } from './event_store.ts';

const arn = 'arn:s3d:sqs::hook:webhook';
const folder = { nodes: 0, databases: 0, top: 'gateways = 2' };

/** Starts a store and its webhook, which answers by the size of the object. */
async function open(store: TestConfigOptions, events: object = {}) {
  const hook = { answer: (_size: number): number => 204, taken: [] as { id: unknown; size: number }[] };
  const server = createServer((request, response) => {
    const respond = (message: unknown): void => {
      const { size } = (message as { Records: [{ s3: { object: { size: number } } }] }).Records[0].s3.object;
      const status = hook.answer(size);
      if (status === 204) hook.taken.push({ id: request.headers['x-s3d-event-id'], size });
      response.writeHead(status).end();
    };
    json(request).then(respond, () => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const extra = stringify({ events, notifications: [{ name: 'hook', type: 'webhook', url }] });
  const site = await Site.open({ ...store, extra });
  onTestFinished(() => site[Symbol.asyncDispose]());
  await subscribe(site.s3, { bucket: 'photos', arn });
  const run = (line: string): Promise<Finished> =>
    runS3d(['admin', ...line.split(' '), '-config', site.config.file]);
  const health = async (): Promise<string> => {
    const { code, stdout } = await run('health');
    return `${code} ${stdout}`;
  };
  return { hook, site, run, health, sizes: () => hook.taken.map(({ size }) => size) };
}

test.each<[string, TestConfigOptions]>([
  ['a folder', folder],
  ['s3db', { nodes: 3, rs: { data: 2, parity: 1 }, databases: 1 }],
  ['PostgreSQL', { nodes: 3, rs: { data: 2, parity: 1 }, databases: 'postgres' }],
])(
  'on %s, a refused event lets later ones pass, outlasts a kill, and is resent or discarded',
  async (_, store) => {
    const { hook, site, run, sizes } = await open(store);
    hook.answer = (size) => ({ 1: 400, 2: 413 })[size] ?? 204;
    for (const size of [1, 2, 3]) await upload(site.s3, 'photos/a b', { size });
    await expect.poll(sizes).toEqual([3]);
    await expect.poll(() => refusedEvents(site)).toHaveLength(2);
    await site.kill();
    await site.start();
    const [first, second] = await refusedEvents(site);
    const reason = 'the webhook hook answered 400';
    expect(first).toMatchObject({ event: 's3:ObjectCreated:Put', bucket: 'photos', key: 'a b', reason });

    hook.answer = () => 204;
    expect((await run('events discard hook')).stderr).toContain("either an event's ID or -all");
    expect((await run('events resend typo -all')).stderr).toContain('no destination of events is named typo');
    await site.admin('events', 'discard', 'hook', second!.id);
    expect((await run(`events resend hook ${second!.id}`)).stderr).toContain('has no refused event');
    expect(await site.admin('events', 'resend', 'hook', '-all')).toContain('queued 1 event again');
    await expect.poll(() => hook.taken.filter(({ size }) => size < 3)).toEqual([{ id: first!.id, size: 1 }]);
    expect(await refusedEvents(site)).toEqual([]);
  },
);

test('what one account causes is a note, and a destination that refuses several accounts fails the health', async () => {
  const { hook, site, health } = await open(folder);
  const other = awsSdk({ ...site.endpoint, keys: otherKeys });
  onTestFinished(() => other.destroy());
  const events = ['s3:ObjectCreated:*', 's3:ObjectRestore:Post'] as const;
  await subscribe(other, { bucket: 'theirs', arn: 'arn:minio:sqs::hook:webhook', events: [...events] });
  hook.answer = () => 400;
  await upload(other, 'theirs/a');
  await expect.poll(health).toMatch(/^0 .*hook has refused events.*which s3d never sends/s);
  await upload(site.s3, 'photos/a');
  await expect.poll(health).toMatch(/^1 .*refused the events of several accounts/s);
  await site.admin('events', 'discard', 'hook', '-all');
  await expect.poll(health).toMatch(/^0 /);
});

test('a wrong credential makes no dead letter, and the health fails when its events are dropped, also after a kill', async () => {
  const { hook, site, health } = await open(folder, { retention: '1s' });
  hook.answer = () => 401;
  await upload(site.s3, 'photos/a');
  const dropped = /^1 .*events were dropped in the last hour/s;
  await expect.poll(health).toMatch(dropped);
  await site.kill();
  await site.start();
  await expect.poll(health).toMatch(dropped);
  expect(await refusedEvents(site)).toEqual([]);
});

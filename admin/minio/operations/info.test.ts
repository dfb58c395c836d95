import { expect, it } from 'vitest';
import { UnavailableError } from '../../../s3db/errors.ts';
import { nothingToRepair, type ClusterView, type NodeView } from '../../cluster/cluster_view.ts';
import type { AdminOptions } from '../../options.ts';
import { serverInfo } from './info.ts';

const away = (): Promise<never> => Promise.reject(new UnavailableError('no leader'));
const hosts = ['a', 'a', 'b', 'c', 'c'];

function node(id: number, state: NodeView['state']): NodeView {
  const place = { id, host: hosts[id] ?? '', port: 1, weight: 1 };
  return { ...place, state, membership: 'active', usedBytes: 1, freeBytes: 2 };
}

function infoOf(view: Partial<ClusterView>, cluster?: object): Promise<object> {
  const none = async (): Promise<[]> => [];
  const options = {
    view: {
      ...{ databases: none, nodes: none, obstacles: none, writeObstacles: none, disks: none },
      repair: async () => nothingToRepair,
      directories: async () => hosts.map((host, id) => ({ role: 'node', id, host, path: `/d${id}` })),
      ...view,
    },
    backend: { type: cluster === undefined ? 'filesystem' : 'distributed' },
    maintenance: { version: async () => '1', cluster },
    console: { s3Listener: { port: 9000 } },
    usages: away,
    eventTargets: () => [
      { name: 'A', type: 'webhook' },
      { name: 'A-kafka', type: 'kafka' },
    ],
  };
  return serverInfo(options as unknown as AdminOptions, 'asked:1');
}

const cluster = { code: { data: 2, parity: 1 } };
const drives = (...states: string[]): object[] => states.map((state) => ({ state }));

it('shows only the drives as ok that are known to work', async () => {
  const states = ['up', 'up', 'down', 'suspect', 'up'] as const;
  const view: Partial<ClusterView> = {
    nodes: async () => states.map((state, id) => node(id, state)),
    failedDisks: async () => [
      { role: 'node', id: 1, host: 'a', path: '/d1', state: 'failing', reason: 'EIO' },
    ],
  };
  expect(await infoOf(view, cluster)).toMatchObject({
    backend: { onlineDisks: 2, offlineDisks: 3 },
    usage: { error: 'the metadata database does not answer' },
    servers: [
      { endpoint: 'a:9000', state: 'online', drives: drives('ok', 'faulty') },
      { endpoint: 'b:9000', state: 'offline', drives: drives('offline') },
      { endpoint: 'c:9000', state: 'online', drives: drives('unknown', 'ok') },
    ],
  });
});

it('has the ARNs of the destinations for events', async () => {
  expect(await infoOf({})).toMatchObject({ sqsARN: ['arn:minio:sqs::A:webhook', 'arn:minio:sqs::A:kafka'] });
});

it('shows nothing as online if the state of the nodes is unknown', async () => {
  expect(await infoOf({ nodes: away, obstacles: away }, cluster)).toMatchObject({
    mode: 'offline',
    backend: { onlineDisks: 0, offlineDisks: 5 },
    servers: drives('offline', 'offline', 'offline'),
  });
});

it("counts the metadata's disk as part of the only drive", async () => {
  const view: Partial<ClusterView> = {
    disks: async () => [
      { name: 'content', freeBytes: 1, isFull: false },
      { name: 'metadata', freeBytes: undefined, isFull: false },
    ],
    directories: async () => [{ role: 'content', host: 'a', path: '/d', sizeBytes: 2 }],
  };
  expect(await infoOf(view)).toMatchObject({
    servers: [{ endpoint: 'asked:1', state: 'offline', drives: drives('unknown') }],
  });
});

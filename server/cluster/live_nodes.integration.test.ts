import { expect, it, onTestFinished } from 'vitest';
import type { MemberSet } from '../../backend/distributed/members/members.ts';
import { foundEpochList, shardMethods } from '../../shards/shard_protocol.ts';
import { http2Driver } from '../../transport/drivers/http2.ts';
import { maxLanesPerPeer } from '../../transport/limits.ts';
import {
  authority,
  clusterId,
  echo,
  host,
  RecordingLogger,
  Rig,
  secret,
} from '../../transport/testing/rig.ts';
import type { ProcessContext } from '../process/context.ts';
import { LiveNodes } from './live_nodes.ts';

const lanesPerConnection = 3;

it('repairs over a connection that takes no place from the gateways without nodes, which share one name', async () => {
  const rig = new Rig({ driver: () => http2Driver, secure: true });
  onTestFinished(() => rig.close());
  const { port } = await rig.serve({
    echo,
    [shardMethods.getMany]: async () => ({ header: foundEpochList.encode([]) }),
  });
  const context: unknown = {
    config: { transport: { driver: 'auto' }, nodes: [] },
    settings: {},
    roles: { nodes: [], host },
    identity: { clusterId, secret, certificate: async () => ({ ca: authority.ca }) },
    logger: new RecordingLogger(),
    onReload: () => undefined,
    shutdown: { add: (_name: string, close: () => Promise<void>) => rig.onClose(close) },
  };
  const own: unknown = { ids: [] };
  const nodes = await LiveNodes.open(context as ProcessContext, own as Parameters<typeof LiveNodes.open>[1]);
  const set: unknown = { version: 1, members: [{ id: 1, host, port, state: 'active' }] };
  nodes.follow(set as MemberSet);
  expect(await nodes.members[0]!.storage.background.getMany([])).toEqual([]);
  await nodes.peers[0]!.connected(60_000);
  for (let gateways = 1; gateways < maxLanesPerPeer / lanesPerConnection; gateways += 1) {
    const peer = rig.dial(port, { self: 'gateway' });
    await expect(peer.call('echo', {}, { deadlineMs: 60_000 })).resolves.toBeDefined();
  }
});

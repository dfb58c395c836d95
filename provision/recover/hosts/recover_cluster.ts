import { messageOf } from '../../../base/text/error_causes.ts';
import { readVersion } from '../../../server/version.ts';
import type { Call } from '../../../cmd/cli/call.ts';
import { parseList } from '../../plan/lists.ts';
import { HostLinks } from './host_links.ts';
import { openNetwork, type ClusterHost } from './host_network.ts';
import { surveyHost } from './host_survey.ts';
import { borrowNode, lendNode } from './lent_nodes.ts';
import { Meeting } from './meeting.ts';
import { rejoin, runningDatabase } from './rejoin.ts';
import { recoverTogether } from './together.ts';

const defaultWaitMs = 600_000;

/** Runs `s3d recover` on one host of a cluster: together with the others, or alone if the store works on them. */
export async function recoverCluster(call: Call, host: ClusterHost): Promise<number> {
  const { name: self } = host;
  const without = call.list('without').flatMap((text) => parseList(text, '-without'));
  if (without.includes(self)) throw call.mistake(`-without: ${self} is this host`);
  const waitMs = (await call.durationMs('wait')) ?? defaultWaitMs;
  const network = await openNetwork(call, host);
  const own = await surveyHost(call, host, network.list);
  const links = new HostLinks(network.dial);
  links.learn(network.endpoints);
  const meeting = new Meeting({
    self,
    links,
    without,
    waitMs,
    version: await readVersion(),
    note: call.output.note,
  });
  let failure: string | undefined;
  try {
    await network.listen([meeting.handlers, ...host.nodes.map(lendNode)]);
    // A host that is to restore another state must not join the running one.
    const list = await meeting.gather(async () =>
      own.request === '' ? runningDatabase(network, own) : undefined,
    );
    if (list !== undefined) return await rejoin(call, { host, own, list });
    const surveys = await meeting.share(own, 'to describe the disks');
    const nodes = surveys.flatMap(({ name, nodes: ids }) =>
      name === self ? host.nodes : ids.map((id) => ({ id, storage: borrowNode(links.peerOf(name), id) })),
    );
    return await recoverTogether(call, meeting, { host, surveys, nodes, without });
  } catch (error) {
    failure = messageOf(error);
    throw error;
  } finally {
    await meeting.leave(failure).finally(() => Promise.all([links.close(), network.close()]));
  }
}

import { messageOf } from '../../../base/text/error_causes.ts';
import { readVersion } from '../../../server/version.ts';
import type { Recovery } from '../operator.ts';
import { HostLinks } from './host_links.ts';
import { openNetwork, type ClusterHost, type NetworkOptions } from './host_network.ts';
import { surveyHost } from './host_survey.ts';
import { borrowNode, lendNode } from './lent_nodes.ts';
import { Meeting } from './meeting.ts';
import { rejoin, runningDatabase } from './rejoin.ts';
import { recoverTogether } from './together.ts';

interface ClusterRecovery extends Recovery, NetworkOptions {
  /** Other hosts that are lost, for which nobody waits. */
  readonly without: readonly string[];
  readonly waitMs: number;
}

/** Recovers one host of a cluster: together with the others, or alone if the store works on them. */
export async function recoverCluster(options: ClusterRecovery, host: ClusterHost): Promise<boolean> {
  const { name: self } = host;
  const { without, waitMs } = options;
  const network = await openNetwork(options, host);
  const own = await surveyHost(options, host, network.list);
  const links = new HostLinks(network.dial);
  links.learn(network.endpoints);
  const meeting = new Meeting({
    self,
    links,
    without,
    waitMs,
    version: await readVersion(),
    note: options.reporter.note,
  });
  let failure: string | undefined;
  try {
    await network.listen([meeting.handlers, ...host.nodes.map(lendNode)]);
    // A host that is to restore another state must not join the running one.
    const list = await meeting.gather(async () =>
      own.request === '' ? runningDatabase(network, own) : undefined,
    );
    if (list !== undefined) return await rejoin(options, { host, own, list });
    const surveys = await meeting.share(own, 'to describe the disks');
    const nodes = surveys.flatMap(({ name, nodes: ids }) =>
      name === self ? host.nodes : ids.map((id) => ({ id, storage: borrowNode(links.peerOf(name), id) })),
    );
    return await recoverTogether(options, meeting, { host, surveys, nodes, without });
  } catch (error) {
    failure = messageOf(error);
    throw error;
  } finally {
    await meeting.leave(failure).finally(() => Promise.all([links.close(), network.close()]));
  }
}

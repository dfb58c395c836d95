import { sleep, systemClock } from '../../base/time/clock.ts';
import { balanceMembers } from '../../backend/distributed/members/balancing.ts';
import { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import {
  addMember,
  certifyMember,
  isReserved,
  MemberChangeError,
  planSets,
  replaceMember,
  seedMembers,
  takesShards,
  type Member,
  type MemberSet,
} from '../../backend/distributed/members/members.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { dialPeer } from '../../transport/peer.ts';
import type { ProcessContext } from '../process/context.ts';
import { UsageError } from '../errors.ts';
import { nodeEndpoint } from '../process/dial.ts';
import type { LiveNodes } from './live_nodes.ts';
import type { Config } from '../config/config.ts';
import { hasSeeds, isFirstHost } from '../config/discovery.ts';
import { refuseFormerConfig } from '../config/former_config.ts';
import { hostOf, type NodeConfig } from '../config/roles.ts';
import { watchCapacities } from './node_capacities.ts';
import { requireRecordedPlacement } from './recorded_placement.ts';
import { transportDriver } from '../process/transport_driver.ts';

/** Maximum time to wait for an answer from a node's old address. */
const probeMs = 3000;
const retryMs = 2000;

/**
 * Reads the member set (the list of the cluster's shard nodes) and follows its changes. The first process of a cluster
 * creates the set from its config. Shard nodes of this process that aren't members yet join the cluster.
 * @throws UsageError if all nodes of this process were removed, for a node that another process already runs, and for a config with another
 *   placement than the cluster
 */
export async function openMembership(
  context: ProcessContext,
  parts: { readonly state: GlobalState; readonly nodes: LiveNodes },
): Promise<MemberRegistry> {
  const { config, shutdown, logger } = context;
  const registry = await MemberRegistry.open({
    state: parts.state,
    clock: systemClock,
    logger,
    seeds: firstMembers(config),
    joinsOnly: hasSeeds(config) && !isFirstHost(config),
    onChange: (set) => {
      parts.nodes.follow(set);
      if (set.version > 0) logger.info({ version: set.version }, 'the member set has changed');
    },
  });
  const stop = new AbortController();
  let settling: Promise<void> = Promise.resolve();
  let watching: Promise<void> = Promise.resolve();
  shutdown.add('membership', async () => {
    stop.abort();
    await Promise.all([settling, watching]);
    await registry.close();
  });
  if (registry.current.version > 0) await settle(context, registry);
  else settling = settleLater(context, registry, stop.signal);
  watching = watchCapacities({
    get own() {
      return context.roles.nodes;
    },
    nodes: () => parts.nodes.members,
    registry,
    clock: systemClock,
    logger,
    signal: stop.signal,
  });
  return registry;
}

/** Returns the member set of a new cluster. Placement is balanced, and nodes without a weight weigh by capacity. */
export function firstMembers({ nodes, sets }: Pick<Config, 'nodes' | 'sets'>): MemberSet {
  const seeds = seedMembers(nodes, sets?.size);
  const fixed = new Set(nodes.flatMap(({ id, weight }) => (weight === undefined ? [] : [id])));
  return { ...balanceMembers(seeds, ({ id }) => !fixed.has(id)), version: seeds.version };
}

/**
 * Registers this process's nodes as soon as the database answers. A problem that would have prevented the start, such
 * as a removed node, then ends the process.
 */
async function settleLater(
  context: ProcessContext,
  registry: MemberRegistry,
  signal: AbortSignal,
): Promise<void> {
  const isStopped = (): boolean => signal.aborted;
  while (!isStopped()) {
    try {
      if (registry.current.version > 0) {
        await settle(context, registry);
        return;
      }
    } catch (error) {
      if (error instanceof UsageError) {
        context.fatal(error);
        return;
      }
      context.logger.info({ err: error }, 'this node could not be registered yet');
    }
    await sleep(retryMs, { clock: systemClock, signal });
  }
}

async function settle(context: ProcessContext, registry: MemberRegistry): Promise<void> {
  requireRecordedPlacement(context, registry.current);
  const present = registry.current.members.filter(({ state }) => state !== 'removed');
  refuseFormerConfig(context, { own: context.roles.nodes, recorded: present });
  await leaveLoopback(context, registry);
  for (const node of context.roles.nodes) {
    const member =
      registry.current.members.find((candidate) => candidate.id === node.id && !isReserved(candidate)) ??
      (await join(context, registry, node));
    if (member.state === 'removed') {
      // A host goes on with its other disks after the node of a dead one was removed.
      const isRemoved = ({ id }: NodeConfig): boolean =>
        registry.current.members.some((one) => one.id === id && one.state === 'removed');
      if (context.roles.nodes.every(isRemoved)) refuseRemoved(node);
      context.logger.warn(
        { node: node.id },
        `node ${node.id} was removed from the cluster and stores nothing`,
      );
      continue;
    }
    if (member.host !== node.host || member.port !== node.port) {
      await move(context, registry, { node, member });
    }
    if (member.certifiedAs !== node.beside)
      await changeOrRefuse(registry, node, (set) => certifyMember(set, { id: node.id, as: node.beside }));
    warnAboutWeight(context, { node, member });
    warnAboutPlace(context, { node, set: registry.current });
  }
}

/**
 * Gives the nodes of a machine that has become a host their new address. They change together, because they would
 * otherwise count as two hosts for a while. No other process can have them, so the old address isn't tried.
 */
async function leaveLoopback(
  { config, roles, logger }: ProcessContext,
  registry: MemberRegistry,
): Promise<void> {
  const rename = (set: MemberSet): MemberSet => {
    const present = set.members.filter(({ host, state }) => host === '127.0.0.1' && state !== 'removed');
    const nodes = roles.nodes.filter((node) =>
      // A machine of `s3d server` gets the ports of a host too.
      present.some(
        ({ id, host, port }) =>
          id === node.id && host !== node.host && (port === node.port || config.disks.copy_state),
      ),
    );
    if (nodes.length < present.length) return set;
    return nodes.reduce((before, { id, host, port }) => replaceMember(before, { id, host, port }), set);
  };
  if (rename(registry.current) === registry.current) return;
  await registry.change(rename);
  logger.info({ host: roles.nodes[0]?.host }, 'the nodes of this machine have the address of its host now');
}

/**
 * Says that the cluster uses another weight than the config. The config's weight isn't applied, because it may be the
 * older one: operators change weights while the cluster runs.
 */
function warnAboutWeight(
  { config, logger }: ProcessContext,
  { node, member }: { readonly node: NodeConfig; readonly member: Member },
): void {
  const { id, weight } = node;
  if (weight === undefined || weight === member.weight) return;
  logger.warn(
    { node: id, weight: member.weight, configured: weight },
    `node ${id} has weight ${member.weight} in the cluster. The weight ${weight} in ${config.file} is not used: ` +
      `set it by 's3d admin node weight ${id} ${weight}', or change the config to ${member.weight}`,
  );
}

/**
 * Says that the cluster doesn't use the zone or rack of the config. They aren't applied, because processes of an
 * earlier version may still run, and these would stop writing.
 */
function warnAboutPlace(
  { config, logger }: ProcessContext,
  { node, set }: { readonly node: NodeConfig; readonly set: MemberSet },
): void {
  for (const level of ['zone', 'rack'] as const) {
    const configured = node[level];
    if (configured === undefined) continue;
    const recorded = set.members.find(({ id }) => id === node.id)?.[level];
    const lacking = set.members.find((member) => takesShards(member) && member[level] === undefined);
    if (recorded !== configured) {
      logger.warn(
        { node: node.id, [level]: recorded, configured },
        `the ${level} '${configured}' of node ${node.id} in ${config.file} is not used: once every process runs ` +
          `this version, set it by 's3d admin node locate ${node.id} -${level} ${configured}', or correct the config`,
      );
    } else if (lacking !== undefined) {
      logger.warn(
        { node: lacking.id },
        `${level}s are not used, because node ${lacking.id} has none: set it by 's3d admin node locate ${lacking.id} -${level} NAME'`,
      );
    }
  }
}

/**
 * Adds a node to the members.
 * @returns the member as it is afterwards. Another process with the same ID may have been faster and have another
 *   address.
 */
async function join(context: ProcessContext, registry: MemberRegistry, node: NodeConfig): Promise<Member> {
  const { id, host, port } = node;
  const set = await changeOrRefuse(registry, node, (current) => {
    if (isKnown(current, id)) return current;
    // Plan for all new nodes of the config, so that the order of their starts doesn't put a host's nodes in one set.
    const added = context.config.nodes.filter((other) => !isKnown(current, other.id));
    return addMember(current, {
      ...node,
      set: planSets(current, added).get(id),
      expectsMore: added.length > 1 || current.members.some((one) => isReserved(one) && one.id !== id),
    });
  });
  const member = set.members.find((candidate) => candidate.id === id);
  if (member === undefined) throw new Error(`node ${id} is not among the members that it has joined`);
  const { weight } = member;
  context.logger.info({ node: id, host, port, weight, set: member.set }, 'this node has joined the cluster');
  return member;
}

/**
 * Replaces a node's address in the member set by that in the config. First checks that no node with this ID answers at
 * the old address, because that would be another process with the same ID.
 */
async function move(
  context: ProcessContext,
  registry: MemberRegistry,
  at: { readonly node: NodeConfig; readonly member: Member },
): Promise<void> {
  const { node, member } = at;
  if (!context.roles.isWholeStore && (await answers(context, member))) {
    throw new UsageError(
      `-node ${node.id}: node ${node.id} answers at ${member.host}:${member.port}, but the config says ${node.host}:${node.port}; give this one another id, or stop that one`,
    );
  }
  const { id, host, port } = node;
  // Change the address only if it is still the one that was checked.
  await changeOrRefuse(registry, node, (set) => replaceMember(set, { id, host, port, from: member }));
  context.logger.info(
    { node: id, from: `${member.host}:${member.port}`, to: `${host}:${port}` },
    'this node has a new address',
  );
}

/**
 * Changes the member set.
 * @throws UsageError for a change that is not allowed
 */
async function changeOrRefuse(
  registry: MemberRegistry,
  node: NodeConfig,
  change: (set: MemberSet) => MemberSet,
): Promise<MemberSet> {
  try {
    return await registry.change(change);
  } catch (error) {
    if (error instanceof MemberChangeError) throw new UsageError(`-node ${node.id}: ${error.message}`);
    throw error;
  }
}

async function answers(context: ProcessContext, member: Member): Promise<boolean> {
  const { config, identity, roles } = context;
  const { ca } = await identity.certificate(hostOf(roles, config));
  const peer = dialPeer({
    driver: transportDriver(config),
    ...nodeEndpoint(member, member.certifiedAs),
    self: 'gateway',
    clusterId: identity.clusterId,
    secret: identity.secret,
    tls: { ca },
  });
  try {
    await peer.connected(probeMs);
    return true;
  } catch {
    // Nothing answers there, or something other than this node.
    return false;
  } finally {
    await peer.close();
  }
}

function refuseRemoved(node: NodeConfig): never {
  throw new UsageError(
    `-node ${node.id}: node ${node.id} was removed from the cluster; 's3d admin node add ${node.id} -address ${node.host}:${node.port}' takes it back, with an empty directory`,
  );
}

function isKnown(set: MemberSet, id: number): boolean {
  return set.members.some((member) => member.id === id && !isReserved(member));
}

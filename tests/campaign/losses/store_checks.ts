import type { Health } from '../../../admin/cluster/api.ts';
import type { InitHost, InitStore } from '../../harness/init_store.ts';

export async function healthOf(store: InitStore): Promise<Health> {
  const [first] = store.hosts.filter(({ name }) => store.process(name)?.running) as [InitHost];
  const { body } = await store.caller(first, 'admin').call({ method: 'GET', path: '/health' });
  return JSON.parse(body.toString()) as Health;
}

export function votersOf({ replication = [] }: Health): number {
  return replication.filter(({ up, role }) => up && ['leader', 'follower'].includes(role)).length;
}

/** Returns why the store itself doesn't claim to be ready for a loss; undefined if it does. */
export async function unreadiness(store: InitStore): Promise<string | undefined> {
  const health = await healthOf(store);
  const { archives, recovery_files: files, repair, failed_disks: failed, nodes, replication } = health;
  if (failed?.length !== 0) return `failed disks: ${JSON.stringify(failed)}`;
  if (nodes?.every(({ state }) => state === 'up') !== true) return 'a node is away';
  if (votersOf(health) !== replication?.length) return `replicas: ${JSON.stringify(replication)}`;
  if (archives?.some(({ state }) => state === 'current') !== true)
    return `archives: ${JSON.stringify(archives)}`;
  if (files !== 'complete') return `recovery files: ${files}`;
  const isRepaired = repair?.objects === 0 && repair.comparing === undefined && !repair.rebalance.active;
  return isRepaired ? undefined : `repair: ${JSON.stringify(repair)}`;
}

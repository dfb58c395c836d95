import { withTimeout } from '../../base/async/waiting.ts';
import type { Protection } from './api.ts';
import type { ClusterView, RepairView } from './cluster_view.ts';
import { describeProtection } from './protection.ts';

/** Time after which the state of repair counts as unknown. */
const readMs = 3000;
/** Protection also waits for the replicas, and a silent one takes up to three seconds. */
const protectionMs = 3500;

/**
 * Returns the state of repair, or undefined if the metadata database doesn't answer. What doesn't depend on the
 * database, such as the state of the nodes, must be shown then too.
 */
export function knownRepair(view: Pick<ClusterView, 'repair'>): Promise<RepairView | undefined> {
  return ifKnown(view.repair(), readMs);
}

/** Returns the field `protection`: null if the metadata database doesn't answer, and undefined without shard nodes. */
export async function knownProtection(view: ClusterView): Promise<Protection | null | undefined> {
  if (view.protection === undefined) return undefined;
  const protection = await ifKnown(view.protection(), protectionMs);
  return protection === undefined ? null : describeProtection(protection);
}

async function ifKnown<T>(reading: Promise<T>, ms: number): Promise<T | undefined> {
  try {
    return await withTimeout(reading, { ms, late: () => undefined });
  } catch {
    // `/health` and the log have the reason.
    return undefined;
  }
}

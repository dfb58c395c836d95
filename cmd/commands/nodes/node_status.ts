import { roomText } from '../../../admin/cluster/findings.ts';
import { auditWarnings } from '../../../admin/cluster/audit_view.ts';
import type { NodeList, Rebalance, Repair } from '../../../admin/cluster/api.ts';
import { failedDiskLines } from '../../../admin/cluster/failed_disks.ts';
import { protectionLines } from '../../../admin/cluster/protection.ts';
import { setWarnings } from '../../../admin/cluster/ring_view.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { columns } from '../../cli/columns.ts';
import { formatAddress } from '../../../base/http/address.ts';

/** Returns a table of the nodes, and lines about missing or misplaced data with reasons and the estimated time. */
export function nodeStatus(answer: NodeList): string[] {
  const { nodes, sets, repair, failed_disks: failedDisks = [], notes = [], summary } = answer;
  const optional = (['zone', 'rack', 'protocol'] as const).filter((field) =>
    nodes.some((node) => node[field] !== undefined),
  );
  const rows = [
    ['node', 'address', 'state', 'membership', 'weight', 'shards', 'used', 'free', ...optional],
    ...nodes.map((node) => [
      String(node.id),
      formatAddress(node),
      node.membership === 'removed' ? '-' : node.state,
      node.membership,
      String(node.weight),
      node.shards === null ? '-' : String(node.shards),
      sizeOf(node.used_bytes),
      sizeOf(node.free_bytes),
      ...optional.map((field) => node[field] ?? '-'),
    ]),
  ];
  const table = [
    ...columns(rows),
    ...setLines(sets),
    '',
    ...(summary === undefined ? [] : [summary]),
    ...failedDiskLines(failedDisks),
  ];
  if (repair === null) {
    return [...table, 'the metadata database does not answer: what the nodes lack is unknown'];
  }
  const audit = { ...repair.audit, awaitingApproval: repair.audit.asking };
  return [
    ...table,
    ...shortness(repair, nodes),
    ...moves(repair),
    // On one host, the summary says it all.
    ...(summary !== undefined && new Set(nodes.map(({ host }) => host)).size === 1
      ? []
      : protectionLines(answer.protection)),
    ...notes,
    ...auditWarnings(audit, { hasNodes: nodes.length > 0 }),
  ];
}

function setLines(sets: NodeList['sets']): string[] {
  if (sets === undefined) return [];
  const rows = sets.map((set) => [
    `set ${set.id}`,
    set.nodes.join(','),
    `${set.up}/${set.nodes.length}`,
    set.health,
    set.membership,
    String(set.weight),
  ]);
  const head = ['erasure set', 'nodes', 'up', 'health', 'membership', 'weight'];
  return ['', ...columns([head, ...rows]), ...setWarnings(sets)];
}

export function shortness(repair: Repair, nodes: NodeList['nodes']): string[] {
  const { comparing = [] } = repair;
  const away = nodes.filter((node) => node.membership !== 'removed' && node.state !== 'up');
  const missing = away.map(
    (node) => `node ${node.id} is ${node.state}: what has shards there lacks them until it is back`,
  );
  const open = comparing.map((line) => `  ${line}`);
  if (repair.objects === 0) {
    if (open.length > 0) return [...missing, 'objects may be short of shards:', ...open];
    return missing.length > 0 ? missing : ['every object is whole, as far as anyone noticed'];
  }
  const spares = repair.by_spare.flatMap((objects, spare) =>
    objects === 0 ? [] : [`${objects} may lose ${spare === 0 ? 'no more shard' : `${spare} more`}`],
  );
  return [
    ...missing,
    `${repair.estimated === true ? 'about ' : ''}${repair.objects} objects are short of shards: ${spares.join(', ')}; ${readableBytes(repair.bytes)} to rebuild, about ${repair.eta_s} s`,
    ...repair.reasons.map((reason) => `  ${reason}`),
    ...(open.length === 0 ? [] : ['more objects may be short:', ...open]),
  ];
}

export const stoppedText =
  "rebalancing is stopped: new nodes aren't filled, and drains and removals wait, until 's3d admin rebalance start'; repair goes on";

/** Returns what keeps objects from being where they belong, apart from a running rebalancing. */
export function misplacement(rebalance: Rebalance): string[] {
  const { crowded = 0, unchecked, full_nodes: full = [] } = rebalance;
  return [
    ...(crowded === 0
      ? []
      : [`${counted(crowded, 'object has', 'objects have')} too many shards in one host, rack or zone`]),
    ...(unchecked === true ? ['the places of the shards are being checked'] : []),
    ...(full.length === 0 ? [] : [`${roomText(full)}; add a node or space, or delete objects`]),
  ];
}

export function moves(repair: Pick<Repair, 'rebalance' | 'reasons' | 'objects'>): string[] {
  const lines = [...rebalancing(repair), ...misplacement(repair.rebalance)];
  if (lines.length > 0) return lines;
  return [repair.objects > 0 ? 'no object is being moved' : 'every object is where it belongs'];
}

function rebalancing({
  rebalance,
  reasons,
  objects,
}: Pick<Repair, 'rebalance' | 'reasons' | 'objects'>): string[] {
  if (rebalance.stopped === true) return [stoppedText];
  if (!rebalance.active) return [];
  const waiting = rebalance.waiting === 0 ? '' : `, ${rebalance.waiting} wait for a node`;
  if (rebalance.counting === true) {
    return [`objects are moved: ${rebalance.objects_moved} done, the others are being counted`];
  }
  const ending =
    rebalance.objects_left === 0 && rebalance.waiting === 0
      ? '; waiting for uploads under way to end, which after a crash takes up to [gc] epoch'
      : '';
  return [
    `objects are moved: ${rebalance.objects_moved} done, about ${rebalance.objects_left} left (${readableBytes(rebalance.bytes_left)}, ${rebalance.eta_s} s)${waiting}${ending}`,
    ...(objects > 0 ? [] : reasons.map((reason) => `  ${reason}`)),
  ];
}

function sizeOf(bytes: number | null): string {
  return bytes === null ? '-' : readableBytes(bytes);
}

import type { StoreInfo } from '../../../admin/maintenance/api.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { protectionLines } from '../../../admin/cluster/protection.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';
import { moves, shortness } from '../nodes/node_status.ts';

const unknown = 'unknown: the metadata database does not answer';

export async function info(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /info');
  const { usage, erasure_code: code, problems } = answer;
  call.output.result(
    answer,
    columns([
      ['version', `${answer.version}, this gateway is up for ${readableSeconds(answer.uptime_s)}`],
      ['store', `${answer.cluster_id}, region ${answer.region}`],
      ...labelled('dialect', answer.dialect === 'minio' ? [answer.dialect] : []),
      [
        'backend',
        code === null
          ? answer.backend
          : `${answer.backend}, ${code.data} data + ${code.parity} parity shards`,
      ],
      [
        'usage',
        usage === null
          ? unknown
          : `${readableBytes(usage.bytes)} in ${counted(usage.versions, 'object or old version', 'objects and old versions')}`,
      ],
      ...(code === null ? diskRows(answer) : clusterRows(answer, code)),
      ...labelled('failures', protectionLines(answer.protection)),
      ...labelled('notes', answer.notes ?? []),
      ...labelled('problems', problems.length === 0 ? ['none'] : problems),
    ]),
  );
}

function diskRows({ disks }: StoreInfo): string[][] {
  const lines = disks.map(
    ({ name, free_bytes: free }) => `${name}: ${free === null ? 'unknown' : `${readableBytes(free)} free`}`,
  );
  return labelled('capacity', lines);
}

function clusterRows(
  { nodes: all, db, repair }: StoreInfo,
  code: NonNullable<StoreInfo['erasure_code']>,
): string[][] {
  const nodes = all.filter(({ membership }) => membership !== 'removed');
  const sum = (values: readonly (number | null)[]): number =>
    values.reduce<number>((total, value) => total + (value ?? 0), 0);
  const used = sum(nodes.map((node) => node.used_bytes));
  const free = sum(nodes.map((node) => (node.membership === 'active' ? node.free_bytes : 0)));
  const silent = nodes.filter((node) => node.used_bytes === null).length;
  const room = Math.floor((free * code.data) / (code.data + code.parity));
  const leader = db.find(({ role }) => role === 'leader');
  const leaving = nodes
    .filter(({ membership }) => membership !== 'active')
    .map(({ id, membership }) => `node ${id} is ${membership}`);
  const databases = `${db.filter(({ up }) => up).length} of ${db.length} up, ${leader === undefined ? 'no leader' : `database ${leader.id} leads`}`;
  return [
    ...labelled('capacity', [
      `${readableBytes(used)} used and ${readableBytes(free)} free on the nodes: room for at most ${readableBytes(room)} of objects`,
      ...(silent === 0 ? [] : [`not counted: ${counted(silent, 'node')} that did not answer in time`]),
    ]),
    [
      'nodes',
      [`${nodes.filter(({ state }) => state === 'up').length} of ${nodes.length} up`, ...leaving].join(', '),
    ],
    ...(db.length === 0 ? [] : [['databases', databases]]),
    ...labelled('repair', repair === null ? [unknown] : shortness(repair, nodes)),
    ...labelled('rebalance', repair === null ? [unknown] : moves(repair)),
  ];
}

function labelled(label: string, lines: readonly string[]): string[][] {
  return lines.map((line, at) => [at === 0 ? label : '', line]);
}

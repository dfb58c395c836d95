import { readableSeconds } from '../../../base/text/durations.ts';
import { counted } from '../../../base/text/counted.ts';
import type { Scrub } from '../../../admin/maintenance/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import type { WorkState } from '../../cli/follow.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { watch } from './watch.ts';

const pausedText = "scrubbing is paused; 's3d admin scrub resume' lets it go on";

/** Runs `s3d admin scrub status|start|pause|resume`. */
export async function scrub(call: Call): Promise<number | undefined> {
  const client = await AdminClient.open(call);
  const { verb } = call;
  if (verb === 'start' || verb === 'pause' || verb === 'resume') await client.call(`POST /scrub/${verb}`);
  if (verb === 'start' || verb === 'status') await warnOfMinioFiles(call, client);
  return watch(call, {
    name: 'scrub',
    read: () => client.call('GET /scrub'),
    state: (answer) => state(answer, verb),
    lines,
  });
}

/** A scrub that finds nothing must not be taken for a check of all objects. */
async function warnOfMinioFiles({ output }: Call, client: AdminClient): Promise<void> {
  const answer = await client.call('GET /migrations').catch((error: unknown) => {
    // An earlier release has no such route, and a key may lack the right to it.
    if (!(error instanceof UsageError)) throw error;
  });
  const moving =
    answer?.migrations.filter(({ remote, state }) => remote === 'minio:disks' && state === 'copying') ?? [];
  if (moving.length > 0)
    output.warn(
      `a scrub doesn't read the objects of ${counted(moving.length, 'bucket')} that are still in MinIO's files; only their copying checks them`,
    );
}

export async function scrubRate(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  // A store without a scrubber refuses this, whereas it would accept the setting.
  const { files } = await client.call('GET /scrub');
  const [rate] = call.args;
  const answer = await (rate === undefined
    ? client.call('GET /config')
    : client.call('PUT /config', { body: { 'scrub.rate': rate } }));
  const { value } = answer.settings['scrub.rate'] ?? {};
  const speed = value === 'auto' ? 'at an automatic rate' : `at most ${String(value)}`;
  call.output.result({ rate: value }, `${files === true ? 's3d' : 'each node'} scrubs ${speed}`);
}

function state({ paused, nodes, files }: Scrub, verb: string): WorkState {
  if (paused) throw new UsageError(pausedText, { kind: 'refused' });
  const running = nodes.filter((node) => node.state === 'running');
  const doubtOf: Record<Scrub['nodes'][number]['state'], string[]> = {
    idle: [],
    running: [],
    paused: ['is still paused'],
    unreachable: ['does not answer'],
    unsupported: verb === 'start' ? ['runs an earlier version that takes no order to scrub'] : [],
  };
  const doubts = nodes.flatMap((node) =>
    doubtOf[node.state].map((doubt) => `; waiting for node ${node.id}, which ${doubt}`),
  );
  const atRest = doubts.length === 0 ? 'done' : 'unknown';
  const sum = (field: 'checked_bytes' | 'total_bytes'): number =>
    nodes.reduce((total, node) => total + (node[field] ?? 0), 0);
  const [checked, total] = [sum('checked_bytes'), sum('total_bytes')];
  return {
    stage: running.length > 0 ? 'running' : atRest,
    text: `${readableBytes(checked)} of ${readableBytes(total)} checked${files === true ? '' : `, ${counted(running.length, 'node')} at work`}${doubts.join('')}`,
    share: checked / Math.max(total, 1),
  };
}

function lines({
  paused,
  nodes,
  files,
  bytes_per_s: rate,
  automatic,
  interval_s: interval,
}: Scrub): string[] {
  const hasFiles = files === true;
  const isDamaged = hasFiles && nodes.some((node) => (node.damaged_shards ?? 0) > 0);
  const limit = `at most ${readableBytes(rate)}/s${automatic === true ? ' while it has clients' : ''}`;
  const rows = nodes.map((node) => [
    String(node.id),
    node.state,
    node.total_bytes === null
      ? '-'
      : `${readableBytes(node.checked_bytes ?? 0)} of ${readableBytes(node.total_bytes)}`,
    ...[node.started, node.finished, node.damaged_ranges, node.damaged_shards].map((value) =>
      String(value ?? '-'),
    ),
  ]);
  return [
    ...columns(
      [
        [
          'node',
          'state',
          'checked',
          'started',
          'finished',
          'damage found',
          hasFiles ? 'files listed' : 'shards to rebuild',
        ],
        ...rows,
      ].map((row) => row.slice(hasFiles ? 1 : 0)),
    ),
    '',
    paused
      ? pausedText
      : `${hasFiles ? 's3d' : 'each node'} scrubs every ${readableSeconds(interval)}, ${limit}`,
    ...(isDamaged ? ["'s3d admin health' names the damaged objects"] : []),
    ...nodes
      .filter((node) => node.state === 'unsupported')
      .map(({ id }) => `node ${id} runs an earlier version, which scrubs by its schedule alone`),
  ];
}

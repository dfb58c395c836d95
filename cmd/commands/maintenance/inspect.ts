import type { MayFailAnswer } from '../../../admin/cluster/api.ts';
import type { ObjectLayout, PartLayout } from '../../../admin/maintenance/api.ts';
import { mayFailText } from '../../../admin/cluster/protection.ts';
import { disksRemote } from '../../../backend/remotes/remote.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { bucketPath } from './bucket_path.ts';

/** States of parts, the worst first, with what each means for the object. */
const verdicts = new Map([
  ['missing', "the object can't be read: a file is missing"],
  ['damaged', "the object can't be read: its content is damaged"],
  ['unreadable', "the object can't be read now: too few shards are there"],
  ['degraded', 'the object is short of shards'],
  ['unchecked', 'no fault was found, but not all content was read'],
  ['ok', 'the object is whole'],
]);

/**
 * Prints where an object is stored. Returns exit code 1 if anything of it is missing, damaged or out of reach, and 75 if
 * there was no time to read all of it.
 */
export async function inspectObject(call: Call): Promise<number> {
  const { parts, next_part: _next, ...object } = await readLayout(call);
  const state = [...verdicts.keys()].find((name) => parts.some((part) => part.state === name)) ?? 'ok';
  const spares = parts.flatMap((part) => part.may_lose ?? []);
  const mayLose = spares.length === 0 ? null : Math.min(...spares);
  const isMissing = parts.some(({ shards }) => shards?.some((shard) => shard.state === 'missing'));
  const mayFail = weakest(parts.flatMap((part) => part.may_fail ?? []));
  call.output.listing({ ...object, state, may_lose: mayLose, may_fail: mayFail, parts }, [
    `${object.bucket}/${object.key}  version ${object.version_id}  ${readableBytes(object.size)}  ${object.storage_class}  ${object.modified}`,
    ...parts.flatMap(partLines),
    `${verdicts.get(state) ?? state}${mayLose === null || mayLose < 0 ? '' : `; it may lose ${mayLose} more of its shards`}`,
    ...(mayFail === null || mayFail.nodes < 0
      ? []
      : [`${mayFailText(mayFail)} may fail now with it readable`]),
    ...(parts.some(({ crowded }) => crowded === true)
      ? ['it is less protected than the nodes allow: one host, rack or zone has too many of its shards']
      : []),
    ...(parts.some(({ storage }) => storage === 'inline')
      ? ['inline content is as protected as the metadata']
      : []),
    ...(parts.some(({ remote }) => remote?.name === disksRemote)
      ? ["it is only in MinIO's files, whose spare shards are counted but not read; only the copy mends them"]
      : []),
    ...(isMissing
      ? [call.output.complete("'s3d admin heal start' rebuilds missing shards from the others")]
      : []),
  ]);
  if (state === 'unchecked' && !call.has('quick')) return exitCodes.unavailable;
  return state === 'ok' || state === 'unchecked' ? exitCodes.ok : exitCodes.failure;
}

/** Returns the lowest figure of each kind. Null for an object without shards. */
function weakest(ofParts: readonly MayFailAnswer[]): MayFailAnswer | null {
  const [first] = ofParts;
  if (first === undefined) return null;
  const kinds = Object.keys(first) as (keyof MayFailAnswer)[];
  const lowest = kinds.map((kind) => [kind, Math.min(...ofParts.map((part) => part[kind] ?? 0))] as const);
  return { ...first, ...Object.fromEntries(lowest) };
}

/** Reads all pages. An object has at most 10,000 parts. */
async function readLayout(call: Call): Promise<ObjectLayout> {
  const client = await AdminClient.open(call);
  const path = bucketPath(call.arg(0));
  const query = { key: call.arg(1), quick: String(call.has('quick')), version_id: call.text('version-id') };
  let layout = await client.call('GET /buckets/{bucket}/inspect', { path, query });
  while (layout.next_part !== null) {
    const { parts, part_count: count, version_id: version, next_part: next } = layout;
    call.output.progress(`${parts.length} of ${count} parts checked`, parts.length / count);
    const page = await client.call('GET /buckets/{bucket}/inspect', {
      path,
      query: { ...query, version_id: version, from_part: next },
    });
    if (page.modified !== layout.modified)
      throw new UsageError('the object was replaced meanwhile; try again', { kind: 'unavailable' });
    layout = { ...page, parts: [...parts, ...page.parts] };
  }
  return layout;
}

function partLines(part: PartLayout): string[] {
  const { erasure_code: code, remote, shards = [] } = part;
  const places = {
    file: 'in a file',
    remote: `at remote ${remote?.name ?? ''} as ${JSON.stringify(`${remote?.bucket ?? ''}/${remote?.key ?? ''}`)}`,
    inline: 'inline in the metadata',
    shards: `in ${code?.data ?? 0} + ${code?.parity ?? 0} shards`,
  };
  const facts = [
    `${readableBytes(part.size)} ${places[part.storage]}`,
    ...(part.compressed ? [`compressed to ${readableBytes(part.stored_bytes)}`] : []),
    ...(part.encrypted ? ['encrypted'] : []),
  ];
  return [
    `part ${part.number}  ${part.state}  ${facts.join(', ')}  content ${part.content_id}`,
    ...shards.map(({ index, node, state, reason, ...place }) =>
      [
        `  shard ${index}  node ${node ?? '-'}  ${state}${reason === undefined ? '' : `: ${reason}`}`,
        ...(['host', 'zone', 'rack'] as const).flatMap((level) =>
          place[level] === undefined ? [] : `${level} ${place[level]}`,
        ),
      ].join('  '),
    ),
  ];
}

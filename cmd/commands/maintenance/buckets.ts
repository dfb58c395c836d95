import type { Bucket, BucketDetails, FolderCounts } from '../../../admin/buckets/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';
import { bucketPath } from './bucket_path.ts';

const figures = ['objects', 'bytes', 'old_versions', 'old_bytes', 'delete_markers'] as const;

/** Yields the buckets of all accounts. */
export async function* allBuckets(client: AdminClient): AsyncGenerator<Bucket> {
  let marker: string | undefined;
  do {
    const page = await client.call('GET /buckets', { query: { marker } });
    yield* page.buckets;
    marker = page.next_marker ?? undefined;
  } while (marker !== undefined);
}

export async function listBuckets(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  const counted = await client.call('GET /usage');
  const usages = new Map(counted.buckets.map((usage) => [usage.bucket, usage]));
  const buckets: (Bucket & Pick<BucketDetails, 'usage' | 'upload_bytes' | 'upload_parts'>)[] = [];
  for await (const bucket of allBuckets(client)) {
    const { bytes = 0, versions = 0, upload_bytes = 0, upload_parts = 0 } = usages.get(bucket.name) ?? {};
    const usage = counted.served_directories.includes(bucket.name) ? null : { bytes, versions };
    buckets.push({ ...bucket, usage, upload_bytes, upload_parts });
  }
  const rows = buckets.map(({ name, owner, created, usage }) => [
    name,
    owner,
    created,
    ...(usage === null ? ['-', '-'] : [String(usage.versions), readableBytes(usage.bytes)]),
  ]);
  call.output.listing({ buckets }, columns([['bucket', 'account', 'made', 'versions', 'size'], ...rows]));
}

export async function bucketInfo(call: Call): Promise<void> {
  const bucket = await (
    await AdminClient.open(call)
  ).call('GET /buckets/{bucket}', { path: bucketPath(call.arg(0)) });
  const { usage, max_bytes: maxBytes, max_objects: maxObjects } = bucket;
  const limits = [
    maxBytes === null
      ? []
      : `${readableBytes(maxBytes)}${bucket.count_uploads ? ' with unfinished uploads' : ''}`,
    maxObjects === null ? [] : counted(maxObjects, 'version'),
  ].flat();
  call.output.listing(
    bucket,
    columns([
      ['bucket', `${bucket.name}${bucket.public ? ', made public by the config' : ''}`],
      ['account', `${bucket.owner} (${bucket.owner_name})`],
      ['made', `${bucket.created} in ${bucket.region}`],
      [
        'usage',
        usage === null
          ? call.output.complete(
              `it serves a directory; 's3d admin bucket du ${bucket.name}' counts its files`,
            )
          : `${readableBytes(usage.bytes)} in ${counted(usage.versions, 'object or old version', 'objects and old versions')}`,
      ],
      ...(bucket.upload_parts > 0
        ? [['unfinished', `${readableBytes(bucket.upload_bytes)} in ${counted(bucket.upload_parts, 'part')}`]]
        : []),
      ['quota', limits.join(', ') || 'none'],
      ['versioning', bucket.versioning ?? 'never enabled'],
      ['settings', bucket.settings.join(', ') || 'none'],
    ]),
  );
}

/** Prints each folder as soon as it is counted, so that neither side holds more than a page. */
export async function diskUsage(call: Call): Promise<void> {
  const client = await AdminClient.open(call);
  const prefix = call.args[1] ?? '';
  const total = emptyFolder(prefix);
  const loose = emptyFolder(prefix);
  let open: FolderCounts | undefined;
  let marker: string | undefined;
  do {
    const page = await client.call('GET /buckets/{bucket}/usage', {
      path: bucketPath(call.arg(0)),
      query: { prefix, marker, max_versions: call.text('page-size') },
    });
    if (marker === undefined && !call.output.isJson)
      call.output.note(line(['size', 'objects', 'old size', 'old versions'], 'folder'));
    for (const folder of page.folders) {
      addTo(total, folder);
      if (folder.prefix === prefix) addTo(loose, folder);
      else if (folder.prefix === open?.prefix) addTo(open, folder);
      else {
        // Keys are sorted, so a folder is complete when the next one begins.
        if (open !== undefined) printFolder(call, open);
        open = folder;
      }
    }
    marker = page.next_marker ?? undefined;
    if (marker !== undefined) call.output.progress(`${total.objects + total.old_versions} versions counted`);
  } while (marker !== undefined);
  if (open !== undefined) printFolder(call, open);
  if (loose.objects + loose.old_versions + loose.delete_markers > 0)
    printFolder(call, loose, '(in no folder)');
  call.output.listing({ total }, folderLine(total, '(total)'));
}

function emptyFolder(prefix: string): FolderCounts {
  return { prefix, objects: 0, bytes: 0, old_versions: 0, old_bytes: 0, delete_markers: 0 };
}

function addTo(sum: FolderCounts, folder: FolderCounts): void {
  for (const figure of figures) sum[figure] += folder[figure];
}

function printFolder(call: Call, folder: FolderCounts, name = folder.prefix): void {
  call.output.listing(folder, folderLine(folder, name));
}

function folderLine(
  { bytes, objects, old_bytes: oldBytes, old_versions: old }: FolderCounts,
  name: string,
): string {
  return line([readableBytes(bytes), String(objects), readableBytes(oldBytes), String(old)], name);
}

function line(cells: readonly string[], name: string): string {
  return [...cells.map((cell) => cell.padStart(12)), name].join('  ');
}

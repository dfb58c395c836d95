import type { VNode } from 'preact';
import type { AccountBucket } from '../../admin/account/buckets_api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { Badge, Name } from '../ui/parts.tsx';
import { publicParts, useBucket } from './summary.ts';

/** Share of a quota from which it is shown as a warning. */
const nearlyFull = 0.9;

function PublicMark({ bucket }: { readonly bucket: AccountBucket }): VNode | null {
  return bucket.public === true ? <Badge tone="warn">Public</Badge> : null;
}

/** Warns if a bucket is public. It is for dialogs that seem to limit access, such as those for links and keys. */
export function PublicNotice(props: { readonly session: Session; readonly bucket: string }): VNode {
  return <LoadedPublicNotice summary={useBucket(props.session, props.bucket).value} />;
}

export function LoadedPublicNotice({
  summary,
}: {
  readonly summary: AccountBucket | undefined;
}): VNode | null {
  if (summary?.public !== true) return null;
  return (
    <p class="notice warn">
      This bucket is public: <Name text={publicParts(summary)} />.
    </p>
  );
}

export function Marks({ bucket }: { readonly bucket: AccountBucket }): VNode {
  return (
    <>
      <PublicMark bucket={bucket} />
      {bucket.versioning === 'Enabled' && <Badge tone="quiet">Versioned</Badge>}
      {bucket.versioning === 'Suspended' && <Badge tone="quiet">Versioning paused</Badge>}
      {bucket.object_lock === true && <Badge tone="quiet">Object lock</Badge>}
      {bucket.shared && <Badge tone="quiet">Of another account</Badge>}
    </>
  );
}

/** Says how much a bucket holds. The counters don't tell objects from their old versions. */
export function contentOf({ usage, versioning, serves_directory, places, migrating }: AccountBucket): string {
  if (serves_directory) return 'Size unknown: it serves a directory';
  if (usage === null) return places.length === 0 ? 'No access to its objects' : 'Limited access';
  // The counters lack what is still at the source, although clients can use it.
  if (migrating === true) return `Moving in: ${readableBytes(usage.bytes)} here so far`;
  const count = counted(usage.versions, versioning === 'Off' ? 'object' : 'object version');
  const uploads =
    usage.upload_parts > 0 ? ` · ${readableBytes(usage.upload_bytes)} in unfinished uploads` : '';
  return `${count} · ${readableBytes(usage.bytes)}${uploads}`;
}

/** Shows how full a bucket is, by the limit that is nearer. */
export function Quota({ bucket: { usage } }: { readonly bucket: AccountBucket }): VNode | null {
  if (usage === null) return null;
  const limits = [
    {
      used: usage.bytes + (usage.count_uploads ? usage.upload_bytes : 0),
      max: usage.max_bytes,
      format: readableBytes,
    },
    { used: usage.versions, max: usage.max_objects, format: (max: number) => counted(max, 'object') },
  ].flatMap(({ used, max, format }) =>
    max === null ? [] : [{ share: max === 0 ? 1 : used / max, text: format(max) }],
  );
  const [nearest] = limits.sort((one, other) => other.share - one.share);
  if (nearest === undefined) return null;
  const { share, text } = nearest;
  return (
    <div class={`bucket-quota ${share >= 1 ? 'bad' : share >= nearlyFull ? 'warn' : ''}`}>
      <progress value={share} aria-label="Quota used" />
      <small>
        {Math.floor(share * 100)}% of the quota of {text}
      </small>
    </div>
  );
}

import type { VNode } from 'preact';
import type { Migration, MinioDisksView } from '../../admin/migration/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';

export interface Migrations {
  readonly migrations: readonly Migration[];
  readonly minio_disks?: MinioDisksView;
}

export function arrivedText({ versions, bytes, total_versions, total_bytes }: Migration): string {
  if (typeof total_versions !== 'number')
    return `${counted(versions, 'version')} (${readableBytes(bytes)}) arrived`;
  const sizes = `${readableBytes(bytes)} of ${readableBytes(total_bytes ?? 0)}`;
  return `${versions.toLocaleString('en')} of ${counted(total_versions, 'version')} (${sizes}) arrived`;
}

/** Shows an administrator how far the move of one bucket is. */
export function Arrived({
  session,
  bucket,
}: {
  readonly session: Session;
  readonly bucket: string;
}): VNode | null {
  const migration = useJson<Migrations>(session, '/migrations', 5000).value?.migrations.find(
    (one) => one.bucket === bucket,
  );
  if (migration === undefined) return null;
  const { versions, seconds_left } = migration;
  // The estimate for a bucket that has not begun leaves out the wait for its turn.
  const left =
    versions > 0 && typeof seconds_left === 'number' && `, about ${readableSeconds(seconds_left)} to go`;
  return (
    <p class="quiet">
      {arrivedText(migration)}
      {left}
    </p>
  );
}

import type { VNode } from 'preact';
import type { Migration } from '../../admin/migration/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';

export interface Migrations {
  readonly migrations: readonly Migration[];
}

export function arrivedText({
  versions,
  bytes,
  total_versions,
  total_bytes,
  seconds_left,
}: Migration): string {
  if (typeof total_versions !== 'number')
    return `${counted(versions, 'version')} (${readableBytes(bytes)}) arrived`;
  const sizes = `${readableBytes(bytes)} of ${readableBytes(total_bytes ?? 0)}`;
  const left = seconds_left === null ? '' : `, about ${readableSeconds(seconds_left)} to go`;
  return `${versions.toLocaleString('en')} of ${counted(total_versions, 'version')} (${sizes}) arrived${left}`;
}

/** Returns the share of the copying or verifying that is done, if the total is known. */
export function shareDone({
  state,
  checked,
  versions,
  bytes,
  total_versions,
  total_bytes,
}: Migration): number | undefined {
  if (typeof total_versions !== 'number' || total_versions === 0) return undefined;
  return state === 'verifying'
    ? checked / total_versions
    : (bytes + versions) / ((total_bytes ?? 0) + total_versions);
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
  return migration === undefined ? null : <p class="quiet">{arrivedText(migration)}</p>;
}

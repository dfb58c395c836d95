import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import { hasUnmeasuredDisks } from '../../admin/cluster/disk_tolerance.ts';
import { examine } from '../../admin/cluster/examination.ts';
import { linkTo, loopbackOf, type Listener } from '../../base/http/address.ts';
import { sleep } from '../../base/time/clock.ts';

/** A new store compares its disks with the metadata first, and doesn't know until then what may fail. */
const patience = { ms: 3000, pauseMs: 250 };

/** Returns a line with a link, which also says if other machines can connect. */
export function linkLine(
  name: string,
  { path = '', ...listener }: Listener & { readonly path?: string },
): string {
  const reach =
    loopbackOf(listener.host) === listener.host ? '' : '  (and on all other addresses of this machine)';
  return `${name.padEnd(8)} ${linkTo(listener)}${path}${reach}`;
}

/** Returns the sentence with which `s3d admin health` begins, and points there if it has more to say. */
export async function healthLine(view: ClusterView): Promise<string> {
  const endMs = performance.now() + patience.ms;
  for (;;) {
    const { health, directories } = await examine(view);
    const { verdict, summary = '' } = health;
    const isLate = performance.now() >= endMs;
    if (verdict === 'good' && (isLate || !hasUnmeasuredDisks(health, directories))) return summary;
    if (verdict === 'bad' || isLate) return `${summary} 's3d admin health' says what needs attention.`;
    await sleep(patience.pauseMs);
  }
}

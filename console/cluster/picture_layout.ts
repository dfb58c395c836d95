export type Scale = 'large' | 'medium' | 'small' | 'tiny';

/** Width of the picture in a window of 1280 pixels, less some room for the wider tiles of faulty disks. */
const rowPx = 960;
/** Widths with their gaps, as overview.css has them, and the rows for which the first screen has room. */
const scales = [
  { scale: 'large', tilePx: 210, hostPx: 10, rows: 1 },
  { scale: 'medium', tilePx: 54, hostPx: 16, rows: 2 },
  { scale: 'small', tilePx: 18, hostPx: 14, rows: 3 },
] as const;
const leastHostPx = 84;

/**
 * Returns the largest tiles with which all disks fit on the first screen.
 * @param counts number of disks of each host
 */
export function scaleOf(counts: readonly number[]): Scale {
  const fitting = scales.find(({ tilePx, hostPx, rows }) => {
    let [used, leftPx] = [0, 0];
    for (const count of counts) {
      const widthPx = Math.max(leastHostPx, count * tilePx + hostPx);
      if (widthPx > leftPx) [used, leftPx] = [used + Math.ceil(widthPx / rowPx), rowPx];
      leftPx -= widthPx;
    }
    return used <= rows;
  });
  return fitting?.scale ?? 'tiny';
}

/** Returns the domain that several hosts all have, with its first dot, or else the empty string. */
export function sharedDomain(hosts: readonly string[]): string {
  // The last label of a name begins with a letter, unlike that of an IPv4 address.
  const domains = new Set(hosts.map((host) => /^[^.]+((?:\.[^.]+)*\.[a-z][^.]*)$/i.exec(host)?.[1] ?? ''));
  return hosts.length > 1 && domains.size === 1 ? [...domains].join('') : '';
}

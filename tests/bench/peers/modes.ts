/** Drives and processes of a store. With five drives, it survives the loss of two, like s3d with RS(3,2). */
export type Layout = 'one drive' | 'five drives' | 'five processes';

/** URL scheme of a store's S3 endpoint. */
export type Scheme = 'https' | 'http';

interface Setup {
  readonly title: string;
  /** Flags of `s3d init`. */
  readonly initFlags: readonly string[];
  /** Layout of the store that it is compared with. */
  readonly layout: Layout;
}

const fiveHosts = ['-hosts', '127.0.0.{1...5}', '-databases', '3'];

/** Ways to run s3d. */
export const modes = {
  filesystem: { title: 'Filesystem backend', initFlags: [], layout: 'one drive' },
  one: {
    title: 'Five disks and a database in one process',
    initFlags: ['-backend', 'distributed'],
    layout: 'five drives',
  },
  disks: {
    title: 'Five disks and three databases in one process',
    initFlags: ['-disks', 'disk{1...5}', '-code', '3+2'],
    layout: 'five drives',
  },
  http3: { title: 'Eight processes over HTTP/3', initFlags: fiveHosts, layout: 'five processes' },
  http2: { title: 'Eight processes over HTTP/2', initFlags: fiveHosts, layout: 'five processes' },
  tls: { title: 'Eight processes over bare TLS', initFlags: fiveHosts, layout: 'five processes' },
} as const satisfies Record<string, Setup>;

export type Mode = keyof typeof modes;

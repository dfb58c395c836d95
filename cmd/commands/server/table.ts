import type { Command } from '../../cli/command.ts';
import { formerFlags } from '../shared_flags.ts';

/** MinIO's flags that change only its log or its tuning. A start names them and goes on. */
const harmlessFlags = formerFlags(
  ...['quiet', 'anonymous', 'compat', 'no-compat', 'log-dir=', 'log-size=', 'log-compress', 'log-prefix='],
  ...['shutdown-timeout=', 'idle-timeout=', 'read-header-timeout=', 'conn-user-timeout=', 'dns-cache-ttl='],
  ...['max-idle-conns-per-host=', 'memlimit=', 'send-buf-size=', 'recv-buf-size='],
);

export const serverCommands: readonly Command[] = [
  {
    name: 'server',
    args: '[DIR...]',
    summary: "start a store in these folders without a config, with MinIO's flags and variables",
    details:
      'One folder gets the filesystem backend. Several, or a range such as /data{1...4}, get erasure coding. Empty disks that you add to the line join the store. With http://host{1...4}/data{1...4}, hosts that all run this line form a cluster. S3D_ROOT_USER and S3D_ROOT_PASSWORD set the first key, as do the same names with MINIO_; without them, s3d makes one and shows it once. Everything is kept below DIR/.s3d.sys, where the password seals the secrets. Clients get plain HTTP unless there are certificates.',
    flags: {
      address: { value: 'HOST:PORT', help: 'address for clients (default :9000, which is all interfaces)' },
      'console-address': {
        value: 'HOST:PORT',
        help: 'address of the console and the admin listener (default: 1000 ports above the other)',
      },
      'certs-dir': {
        value: 'DIR',
        help: 'folder with public.crt and private.key, also as -S (default ~/.minio/certs)',
      },
    },
    shared: { S: { value: 'DIR', help: 'the same as -certs-dir' } },
    ignored: harmlessFlags,
    load: () => import('./server.ts').then(({ server }) => server),
  },
];

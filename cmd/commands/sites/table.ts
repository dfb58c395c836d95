import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const accept = { help: "go on without what can't be sent, but wait for all the rest" };

/** Commands for a pair of sites. */
export const siteCommands: readonly Command[] = [
  {
    name: 'admin site pair',
    args: 'OWN_NAME OTHER_NAME',
    summary: 'keep the same buckets, settings and users here and in another s3d',
    details:
      'Every bucket of both sites gets versioning. Run it again at the site that stays, to refill a lost one, ' +
      'to change an address or a flag, or to replace the keys between the sites. What -bandwidth, -deletions, -reads, -compare, -sample and -expire-versions have set stays.',
    flags: {
      endpoint: { value: 'URL', help: "address of the other site's S3 API", required: true },
      'access-key': { value: 'ID', help: "an administrator's key there; it isn't stored", required: true },
      'secret-file': {
        value: 'FILE',
        help: "file with that key's secret; - reads standard input",
        required: true,
      },
      ca: { value: 'FILE', help: "authority of the other site's certificate, PEM; or system" },
      'own-endpoint': {
        value: 'URL',
        help: 'address at which the other site reaches this one',
        required: true,
      },
      'own-ca': { value: 'FILE', help: "authority for that address, or system; default: this store's" },
      'allow-http': { help: 'accept addresses without TLS, although secrets travel between the sites' },
      bandwidth: { value: 'RATE', help: 'limit for each direction, such as 50MiB/s; or unlimited' },
      deletions: { value: 'on|off', help: 'replicate the deletions of versions; default: off' },
      reads: { value: 'on|off', help: "read what hasn't arrived yet from the other site; default: off" },
      compare: { value: 'DURATION', help: 'time between comparisons of a bucket, or off; default: 7d' },
      sample: { value: 'SHARE', help: 'share of the versions whose bytes are compared; default: 1%' },
      'expire-versions': {
        value: 'DURATION',
        help: 'age at which old versions go if only the pair has turned versioning on, such as 7d; default: off',
      },
    },
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ pairSite }) => pairSite),
  },
  {
    name: 'admin site status',
    summary: 'show how far each of the paired sites is behind, and which takes writes',
    details:
      "The exit code is 1 if the other site doesn't answer, or something can't be replicated or differs.",
    flags: { wait: { help: 'wait until both sites have the same' } },
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ siteStatus }) => siteStatus),
  },
  {
    name: 'admin site confirm',
    summary: 'declare a copied, moved or restored store to be the real site',
    details:
      'Until then, it sends nothing to its paired site. Never run it in a drill, and never start the original of a confirmed copy again.',
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ confirmSite }) => confirmSite),
  },
  {
    name: 'admin site failover',
    summary: 'let this site take over, and fence the other one against writes',
    details: 'It ends when this site has every write that the other one has accepted.',
    flags: { accept, force: { help: 'take over at once; a site that is down is fenced when it returns' } },
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ failOver }) => failOver),
  },
  {
    name: 'admin site failback',
    summary: 'wait until the fenced site has caught up, and let it take writes again',
    flags: { accept, force: { help: 'lift the fence at once' } },
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ failBack }) => failBack),
  },
  {
    name: 'admin site unpair',
    summary: 'take the pair apart; both sites keep their objects, users and versioning',
    flags: { force: { help: "drop what waits, also if the other site can't be reached" } },
    shared: accessFlags,
    load: () => import('./sites.ts').then(({ unpairSite }) => unpairSite),
  },
];

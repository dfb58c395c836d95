import { formatAddress } from '../../base/http/address.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';

export interface NewDisk {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  /** Mount point of the disk. */
  readonly path: string;
  readonly weight?: number | undefined;
  readonly set?: number | undefined;
  readonly zone?: string | undefined;
  readonly rack?: string | undefined;
}

export interface Step {
  readonly text: string;
  readonly label?: string;
  readonly code?: string;
}

interface Store {
  /** Hosts that have a shard node. */
  readonly hosts: readonly string[];
  readonly adminUrl: string;
  readonly region: string;
  /** Path of the config on the existing hosts. */
  readonly configFile: string;
}

/** Returns what the operator does on the hosts. */
export function stepsToAdd(disk: NewDisk, { hosts, adminUrl, region, configFile }: Store): Step[] {
  const { id, host, port, weight, set, zone, rack } = disk;
  const config = ['-config', configFile];
  if (hosts.includes(host)) {
    const isOneMachine = hosts.every((other) => other === host);
    const flags = Object.entries({
      '-node-host': isOneMachine ? undefined : host,
      '-weight': weight,
      '-set': set,
    });
    const chosen = flags.flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]));
    return [
      { text: `Mount the disk at ${disk.path} on ${host}. s3d keeps running.` },
      {
        text: 'Run this there, in the folder where s3d is started, as root or as the user that runs s3d.',
        label: 'Add command',
        code: command('disk', 'add', disk.path, ...chosen, ...config),
      },
    ];
  }
  const path = `${disk.path.replace(/\/$/, '')}/shards`;
  // JSON's strings and numbers are also TOML's.
  const entry = Object.entries({ id, host, port, path, require_mark: true, weight, set, zone, rack })
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key} = ${JSON.stringify(value)}`);
  const table = { label: 'Config lines', code: ['[[nodes]]', ...entry].join('\n') };
  const certificate = {
    text: "On the machine that has the CA's key, in the folder where s3d is started, make the host's certificate.",
    label: 'Certificate commands',
    code: [
      command('certs', '-node', id, '-host', host, ...config),
      command('certs', 'bundle', host, ...config),
    ].join('\n'),
  };
  const join = ['join', adminUrl, '-node', id, '-address', formatAddress(disk), '-region', region];
  return [
    certificate,
    {
      text: `Copy the contents of bundles/${host} into a folder data/ on ${host}, with the key_file if the config names one. Then fetch the config there.`,
      label: 'Join command',
      code: command(...join),
    },
    { text: 'In the new cluster.toml, replace the last [[nodes]] with these lines.', ...table },
    {
      text: 'Mount the disk, mark it, and start the node.',
      label: 'Start commands',
      code: [
        command('format', '-node', id, '-config', 'cluster.toml'),
        command('-config', 'cluster.toml', '-node-host', host),
      ].join('\n'),
    },
  ];
}

function command(...words: readonly (string | number)[]): string {
  return ['s3d', ...words.map((word) => shellQuote(String(word)))].join(' ');
}

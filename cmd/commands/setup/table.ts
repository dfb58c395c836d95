import type { Command } from '../../cli/command.ts';
import { configFlags, placeFlags, serverFlags } from '../shared_flags.ts';

/** Commands that prepare a store or a host. */
export const setupCommands: readonly Command[] = [
  {
    name: 'init',
    summary: 'begin here: write a config with new keys, and say how to start',
    details:
      'With -disks it makes a store on the disks of this machine, and marks them. With -hosts it makes a whole cluster: also the CA, the certificates, and a folder to copy to each host. On a terminal it asks for what no flag says. Without -grow it overwrites nothing, and it leaves nothing behind if it fails.',
    flags: {
      hosts: {
        value: 'A,B,C',
        multiple: true,
        help: "names or addresses of a cluster's hosts, at least three; ranges such as node{1...5} work",
      },
      disks: {
        value: 'DIR,DIR',
        help: "mount points of this machine's disks, such as /mnt/disk{1...4}; with -hosts, those that each host has",
      },
      grow: {
        help: 'with -hosts, of which this machine is the first: make its store a cluster, or give that more hosts. It rewrites the config, and -disks are those of each new host',
      },
      service: {
        help: "with -disks, as root: make the store for the Debian package's service, and start that. It replaces the package's config if that was never used, and is safe to repeat",
      },
      'db-disks': {
        value: 'DIR,DIR',
        help: 'without -hosts: the disks that get a database replica (default: the first three of -disks)',
      },
      zone: {
        value: 'NAME=A,B',
        multiple: true,
        help: 'a zone and its hosts; give it for each zone, and shards and databases are spread over them',
      },
      rack: { value: 'NAME=A,B', multiple: true, help: 'the same for a rack, which is a part of a zone' },
      code: { value: 'K+M', help: 'data and parity shards of each object (default: by hosts and disks)' },
      databases: {
        value: 'N',
        choices: ['3', '5'],
        help: 'database replicas, each on another host or disk (default 3, or 5 with five hosts or more)',
      },
      out: { value: 'DIR', help: 'where the folders of the hosts are made (default hosts)' },
      backend: {
        value: 'TYPE',
        choices: ['filesystem', 'distributed'],
        help: 'filesystem (default): each object is a file; distributed: five shard nodes and a database in one process',
      },
      host: {
        value: 'ADDR',
        help: 'address for clients (default 127.0.0.1, in a cluster that of each host; 0.0.0.0 serves all networks)',
      },
      port: { value: 'PORT', help: 'port for clients (default 8443); the admin listener is on PORT + 1000' },
      config: {
        value: 'FILE',
        help: 'file to write (default config/server.toml, but cluster.toml with -hosts, or if distributed without -disks); it is never overwritten',
      },
      'base-path': {
        value: 'DIR',
        help: 'folder for all data (default data, in this folder); with -hosts or -disks, for the CA and the secrets',
      },
      yes: { help: 'ask nothing, and take the defaults' },
    },
    load: () => import('./init.ts').then(({ init }) => init),
  },
  {
    name: 'certs',
    summary: 'make the CA, the certificates and the cluster secret that a config needs, or renew them',
    details:
      'It renews certificates that lack a name or end within 60 days. To use new ones, copy them to their host and send SIGHUP to its processes.',
    flags: {
      node: { value: 'N', help: 'also make the certificate of a shard node that is to join or to move' },
      'db-node': { value: 'I', help: 'the same for a database replica' },
      host: { value: 'ADDRESS', help: 'the host of that node or replica' },
    },
    shared: serverFlags,
    load: () => import('./certs.ts').then(({ certs }) => certs),
  },
  {
    name: 'certs bundle',
    args: 'HOST',
    summary: 'collect what one host needs, without the keys of other hosts',
    details: 'The files are put into bundles/HOST below the base path.',
    shared: configFlags,
    ignored: serverFlags,
    load: () => import('./certs_bundle.ts').then(({ certsBundle }) => certsBundle),
  },
  {
    name: 'env',
    summary: 'print the environment variables with which aws-cli and the AWS SDKs use this server',
    details:
      'Use it as eval "$(s3d env)". It sets the first access key of the config, the region, the address and the CA.',
    flags: {
      host: { value: 'HOST', help: 'another gateway than that of the config' },
      port: { value: 'PORT', help: 'another port than that of the config' },
      config: { value: 'FILE', help: 'config file (default config/server.toml, else cluster.toml)' },
    },
    shared: serverFlags,
    load: () => import('./env.ts').then(({ env }) => env),
  },
  {
    name: 'format',
    summary: "prepare and mark a shard node's disk, so that no other node uses it",
    details:
      "Mount the disk first; a second run changes nothing. A node with require_mark = true starts only where its mark is. The mark records whether the config has erasure sets, which can't be changed once the directory has shards.",
    flags: { node: { value: 'N', help: 'ID of the shard node' } },
    shared: serverFlags,
    load: () => import('./format.ts').then(({ format }) => format),
  },
  {
    name: 'join',
    args: 'https://HOST:9443',
    summary: "fetch the cluster's config for a new node from any admin listener",
    details:
      'The base path must hold the bundle of this host, which is made where the CA is: s3d certs -node N -host ADDRESS, then s3d certs bundle ADDRESS.',
    flags: {
      node: { value: 'N', required: true, help: 'ID of the new node' },
      address: { value: 'HOST:PORT', required: true, help: 'where the other hosts reach it' },
      ...placeFlags,
      config: { value: 'FILE', help: 'file to write (default cluster.toml)' },
      'base-path': { value: 'DIR', help: 'folder for all data (default data/)' },
      region: { value: 'REGION', help: 'region of the cluster (default us-east-1)' },
    },
    load: () => import('./join.ts').then(({ joinCluster }) => joinCluster),
  },
];

import { flagTable } from '../../server/config/flags.ts';
import type { Flags } from '../cli/syntax.ts';

/** Flags of the commands that read the config of a server. */
export const configFlags: Flags = {
  config: { value: 'FILE', help: 'config file (default config/server.toml)' },
  'base-path': { value: 'DIR', help: 'root for relative paths, instead of base_path in the config' },
};

/** Flags of the commands that also find the config in the folder of a cluster's host. */
export const hostConfigFlags: Flags = {
  ...configFlags,
  config: { value: 'FILE', help: 'config file (default config/server.toml, else cluster.toml)' },
};

/** Flags that say where a running store is, and which key to use. `readStoreAccess` reads them. */
export const accessFlags: Flags = {
  ...configFlags,
  config: {
    value: 'FILE',
    help: 'config with the address and the key (default cluster.toml, else config/server.toml)',
  },
  profile: { value: 'NAME', help: 'profile of aws-cli with the address and the key, instead of a config' },
  url: { value: 'URL', multiple: true, help: 'another listener than that of the config or profile' },
  'access-key': { value: 'ID', help: "another [[auth]] of the config than the first administrator's" },
  'tls-ca': { value: 'FILE', help: 'certificate authority to trust, PEM' },
};

/** Flags that name the failure domains of a node's host. */
export const placeFlags: Flags = {
  zone: { value: 'NAME', help: "zone of the node's host" },
  rack: { value: 'NAME', help: "rack of the node's host" },
};

/** All flags of a server. Commands that prepare a server accept them, so that both can get the same arguments. */
export const serverFlags: Flags = Object.fromEntries(
  flagTable.map(({ flag, value, help }) => [flag, value === undefined ? { help } : { value, help }]),
);

/** Returns flags for `Command.ignored`. A name that ends with `=` takes a value. */
export function formerFlags(...names: readonly string[]): Flags {
  return Object.fromEntries(
    names.map((name) =>
      name.endsWith('=') ? [name.slice(0, -1), { value: '', help: '' }] : [name, { help: '' }],
    ),
  );
}

/** The common part of the commands of `s3d admin` that once shared all their flags. */
export const olderAdminCommand = {
  shared: accessFlags,
  ignored: formerFlags(
    ...['address=', 'weight=', 'wait', 'max-bytes=', 'max-objects=', 'clear'],
    ...['account=', 'email=', 'admin', 'policy='],
  ),
} as const;

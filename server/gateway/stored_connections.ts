import { isDeepStrictEqual } from 'node:util';
import type { Connection, ConnectionName } from '../../admin/connections/api.ts';
import type { ConnectionControl } from '../../admin/connections/ports.ts';
import { ControlRefusedError } from '../../admin/http/refused_error.ts';
import { SealedSecretError } from '../../iam/store/sealed_secret.ts';
import { connectionKey, connectionOfKey, connectionsOf, withConnection } from '../config/connections.ts';
import type { Settings } from '../config/settings.ts';
import { openTable, sealTable } from '../config/stored_values.ts';
import { PublicConfig, withheld } from '../process/diagnostics/public_config.ts';
import type { StoredSettings } from './stored_settings.ts';

type Table = Connection['table'];

/** Every gateway thread reads all of them every few seconds. */
const maxConnections = 32;
const maxStoredBytes = 256 * 1024;
/** Keys that decide where a secret is sent, and whether it is encrypted on the way. */
const addressKeys = ['url', 'servers', 'issuer', 'start_tls'];

/** Lists and changes the connections among the stored values of the config. */
export function connectionControl(stored: StoredSettings, settings: Settings): ConnectionControl {
  return {
    async list() {
      const ignored = await stored.ignored();
      const inFile = new Set(connectionsOf(settings.fromFile).map(connectionKey));
      const used = connectionsOf(settings.current).map((one): Connection => ({
        ...one,
        source: inFile.has(connectionKey(one)) ? 'file' : 'runtime',
        table: publicTable(one.kind, one.table),
        problem: null,
      }));
      const unused = [...ignored].flatMap(([key, problem]): Connection[] => {
        const which = connectionOfKey(key);
        return which === undefined ? [] : [{ ...which, source: 'runtime', table: {}, problem }];
      });
      return [...used, ...unused];
    },

    set: (which, given) =>
      stored.update((values, sealer) => {
        const key = connectionKey(which);
        const table = withKeptSecrets(given, () => {
          try {
            return values[key] === undefined ? {} : effective(which, openTable(sealer, key, values[key]));
          } catch (error) {
            // A table that can't be decrypted has no secret to keep, and this change is the way to replace it.
            if (error instanceof SealedSecretError) return {};
            throw error;
          }
        });
        withConnection(settings.fromFile, which, table);
        const changed = { ...values, [key]: sealTable(sealer, key, table) };
        const count = Object.keys(changed).filter((one) => connectionOfKey(one) !== undefined).length;
        if (count > maxConnections || JSON.stringify(changed).length > maxStoredBytes) {
          throw new ControlRefusedError(
            'LimitExceeded',
            `at most ${maxConnections} connections with ${maxStoredBytes / 1024} KiB in all can be added at run time`,
          );
        }
        return changed;
      }),

    remove: (which) =>
      stored.update((values) => {
        if (values[connectionKey(which)] !== undefined) return { ...values, [connectionKey(which)]: null };
        throw new ControlRefusedError(
          'NoSuchConnection',
          'no such connection was added at run time; those of the config file must be removed there',
        );
      }),
  };

  /** Returns a table with the defaults of its keys, as `list` shows it. */
  function effective(which: ConnectionName, table: Table): Table {
    const empty = { ...settings.fromFile, notifications: [], oidc: [], ldap: undefined };
    return connectionsOf(withConnection(empty, which, table))[0]?.table ?? {};
  }
}

function publicTable(kind: Connection['kind'], table: Table): Table {
  return (new PublicConfig({ [kind]: table }).shown as Record<typeof kind, Table>)[kind];
}

/** Replaces `[withheld]` by the stored secrets. Otherwise nobody can read them, so they must not go to a new address. */
function withKeptSecrets(given: Table, readStored: () => Table): Table {
  const kept = Object.keys(given).filter((key) => JSON.stringify(given[key]).includes(withheld));
  if (kept.length === 0) return given;
  const before = readStored();
  const table = { ...given };
  const isSame = (key: string): boolean => isDeepStrictEqual(given[key] ?? before[key], before[key]);
  const wrong = kept.find((key) => given[key] !== withheld || before[key] === undefined);
  if (wrong !== undefined || !addressKeys.every(isSame)) {
    throw new ControlRefusedError(
      'InvalidArgument',
      `${wrong ?? kept.join(', ')}: give the value again; a stored secret is kept only for the same address`,
    );
  }
  for (const key of [...kept, ...addressKeys]) if (key in before) table[key] = before[key];
  return table;
}

import { isDeepStrictEqual } from 'node:util';
import type { Connection, ConnectionName } from '../../admin/connections/api.ts';
import type { ConnectionControl } from '../../admin/connections/ports.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { SealedSecretError } from '../../iam/store/sealed_secret.ts';
import type { Config } from '../config/config.ts';
import { connectionKey, connectionOfKey, connectionsOf, withConnection } from '../config/connections.ts';
import { isBroker } from '../config/notifications.ts';
import type { Settings } from '../config/settings.ts';
import { openTable, sealTable } from '../config/stored_values.ts';
import { PublicConfig, withheld } from '../process/diagnostics/public_config.ts';
import type { ProviderChecks } from './provider_checks.ts';
import type { StoredSettings } from './stored_settings.ts';

type Table = Connection['table'];

/** Every gateway thread reads all of them every few seconds. */
const maxConnections = 32;
const maxStoredBytes = 256 * 1024;
/** Keys that decide where a secret is sent, and whether it is encrypted on the way. */
const addressKeys = ['url', 'servers', 'issuer', 'start_tls', 'sslmode', 'sasl'];
/** First format version whose gateways know the brokers. Older ones would drop their events. */
const brokerFormat = 9;

/** Lists and changes the connections among the stored values of the config. */
export function connectionControl(
  stored: StoredSettings,
  settings: Settings,
  checks: ProviderChecks & { readonly requireFormat: (version: typeof brokerFormat | 10) => Promise<void> },
): ConnectionControl {
  return {
    async list() {
      const ignored = await stored.ignored();
      const inFile = new Set(connectionsOf(settings.fromFile).map(connectionKey));
      const used = connectionsOf(settings.current).map(async (one): Promise<Connection> => ({
        ...one,
        source: inFile.has(connectionKey(one)) ? 'file' : 'runtime',
        table: publicTable(one.kind, one.table),
        problem: null,
        warnings: await checks.rules(only(one, settings.current)),
      }));
      const unused = [...ignored].flatMap(([key, problem]): Connection[] => {
        const which = connectionOfKey(key);
        return which === undefined ? [] : [{ ...which, source: 'runtime', table: {}, problem }];
      });
      return [...(await Promise.all(used)), ...unused];
    },

    async set(which, given, { isStrict = false } = {}) {
      const key = connectionKey(which);
      const { table, config } = await stored.inspect((values, sealer) => {
        const table = withKeptSecrets(given, () => {
          try {
            return values[key] === undefined ? {} : effective(which, openTable(sealer, key, values[key]));
          } catch (error) {
            // A table that can't be decrypted has no secret to keep, and this change is the way to replace it.
            if (error instanceof SealedSecretError) return {};
            throw error;
          }
        });
        return { table, config: only(which, withConnection(settings.fromFile, which, table)) };
      });
      if (config.notifications.some(isBroker)) await checks.requireFormat(brokerFormat);
      if (table['type'] === 'nats' && ['username', 'password', 'jetstream'].some((name) => name in table))
        await checks.requireFormat(10);
      const { warnings: failures, ...corrected } = await checks.probe(config);
      const warnings = [...failures, ...(await checks.rules(config))];
      if (isStrict && warnings.length > 0) throw new ControlRefusedError('CheckFailed', warnings.join('; '));
      await stored.update((values, sealer) => {
        const changed = { ...values, [key]: sealTable(sealer, key, { ...table, ...corrected }) };
        const count = Object.keys(changed).filter((one) => connectionOfKey(one) !== undefined).length;
        if (count > maxConnections || JSON.stringify(changed).length > maxStoredBytes) {
          throw new ControlRefusedError(
            'LimitExceeded',
            `at most ${maxConnections} connections with ${maxStoredBytes / 1024} KiB in all can be added at run time`,
          );
        }
        return changed;
      });
      // This gateway takes the table at once, so that what its rules name is in use when the caller goes on.
      await stored.ignored();
      return warnings;
    },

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

/** Returns the config without the other connections. */
function only({ kind, name }: ConnectionName, config: Config): Config {
  const oidc = config.oidc.filter((table) => kind === 'oidc' && table.name === name);
  const notifications = config.notifications.filter(
    (table) => kind === 'notifications' && table.name === name,
  );
  return { ...config, notifications, oidc, ldap: kind === 'ldap' ? config.ldap : undefined };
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
  // Another CA would let another server have the address, and so would the usual ones, which apply without `ca`.
  if (wrong !== undefined || given['ca'] !== before['ca'] || !addressKeys.every(isSame)) {
    throw new ControlRefusedError(
      'InvalidArgument',
      `${wrong ?? kept.join(', ')}: give the value again; a stored secret is kept only for the same address`,
    );
  }
  for (const key of [...kept, ...addressKeys]) if (key in before) table[key] = before[key];
  return table;
}

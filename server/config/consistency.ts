import { isIP } from 'node:net';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { formatAddress } from '../../base/http/address.ts';
import { withPastedCharacter } from '../../base/text/pasted_characters.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { checkProviders } from './identity.ts';
import { checkEngine } from './postgres.ts';
import { checkSets } from './set_rules.ts';
import { checkContentSettings } from './content_checks.ts';
import { checkDiscovery, hasSeeds } from './discovery.ts';
import { checkDomains } from './domain_rules.ts';

/**
 * Checks what the schema can't: rules that concern several settings, such as unique IDs and ports.
 * @throws UsageError with one line per problem
 */
export function checkConsistency(config: Config): void {
  const problems: string[] = [];
  const report = (key: string, text: string): void =>
    void problems.push(`${config.file}: ${key}: ${visibleLine(withPastedCharacter(text))}`);

  repeated(config.nodes.map((node) => node.id)).forEach((id) =>
    report('nodes', `id ${id} is given twice; each shard node needs its own`),
  );
  repeated(config.db.map((db) => db.id)).forEach((id) =>
    report('db', `id ${id} is given twice; each database node needs its own`),
  );
  repeated(config.auth.map((auth) => auth.access_key_id)).forEach((id) =>
    report('auth', `access_key_id '${id}' is given twice`),
  );
  repeated(config.buckets.map((bucket) => bucket.name)).forEach((id) =>
    report('buckets', `name '${id}' is given twice`),
  );
  for (const { name } of config.buckets) {
    if (!isBucketName(name))
      report('buckets', `name '${name}' is no bucket's name; expected 3 to 63 of a-z, 0-9, '-' and '.'`);
  }
  repeated([...config.nodes.map((node) => node.path), ...config.db.map((db) => db.path)]).forEach((path) => {
    const hosts = [...config.nodes, ...config.db]
      .filter((entry) => entry.path === path)
      .map((entry) => entry.host);
    if (repeated(hosts).length > 0)
      report('path', `'${path}' is used by two roles on one host; each needs a directory of its own`);
  });

  checkContentSettings(config, report);

  const served = config.buckets.find(({ pathname }) => pathname !== undefined);
  if ((config.gateways ?? 1) > 1 && config.backend === 'filesystem' && served !== undefined)
    report(
      'gateways',
      `bucket '${served.name}' has a pathname, which only one thread can serve; leave it out`,
    );

  if (config.admin.port === config.port)
    report('admin.port', `${config.port} is the port of S3; choose another`);

  if (config.repair.rate === 0 && config.backend === 'distributed')
    report('repair.rate', 'expected a rate above 0');

  const ports = [
    ...config.nodes.map((node) => ({ key: `nodes id ${node.id}`, at: formatAddress(node) })),
    ...config.db.map((db) => ({ key: `db id ${db.id}`, at: formatAddress(db) })),
    ...config.db.map((db) => ({
      key: `db id ${db.id} raft_port`,
      at: formatAddress({ host: db.host, port: db.raft_port }),
    })),
  ];
  for (const at of repeated(ports.map((entry) => entry.at))) {
    const users = ports.filter((entry) => entry.at === at).map((entry) => entry.key);
    report('port', `${at} is used by ${users.join(' and ')}; give each its own port`);
  }

  // A disk may have been removed because another host had added one, which this host's files don't show.
  const namesAllNodes =
    config.nodes.length > 0 && !hasSeeds(config) && (config.released_nodes ?? []).length === 0;
  const shards = config.rs.data + config.rs.parity;
  if (namesAllNodes && config.nodes.length < shards) {
    report(
      'rs',
      `data + parity is ${shards}, but there are ${config.nodes.length} [[nodes]]; each shard of an object needs a node of its own`,
    );
  }
  for (const { name, data, parity } of config.storage_classes) {
    if (namesAllNodes && config.nodes.length < data + parity) {
      report(
        'storage_classes',
        `data + parity of '${name}' is ${data + parity}, but there are ${config.nodes.length} [[nodes]]; each shard of an object needs a node of its own`,
      );
    }
  }
  checkSets(config, report);
  checkDomains(config, report);
  repeated(config.storage_classes.map(({ name }) => name)).forEach((name) =>
    report('storage_classes', `name '${name}' is given twice`),
  );
  repeated(config.notifications.map((destination) => destination.name)).forEach((name) =>
    report('notifications', `name '${name}' is given twice`),
  );
  const pairs = new Set(config.db.map((db) => `${db.access_key_id}\0${db.secret_access_key}`));
  if (pairs.size > 1)
    report('db', 'access_key_id and secret_access_key must be the same pair in every [[db]]');
  checkDiscovery(config, report);
  for (const { host } of config.discovery.seeds) {
    if (!isHost(host)) report('discovery.seeds', `'${host}' is neither an IP address nor a host name`);
  }
  const leaders = config.db.filter((db) => db.leader).length;
  if (leaders > 1)
    report('db', `leader = true stands in ${leaders} of the [[db]]; at most one can be preferred`);

  for (const node of [...config.nodes, ...config.db]) {
    if (!isHost(node.host)) report('host', `'${node.host}' is neither an IP address nor a host name`);
  }
  if (!isHost(config.host)) report('host', `'${config.host}' is neither an IP address nor a host name`);
  if (config.encryption.key_file !== '' && config.encryption.key_command.length > 0) {
    report('encryption', 'key_file and key_command are both given; keep one of them');
  }
  checkEngine(config, report);
  checkProviders(config, report);
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
}

/** Returns the values that occur more than once. */
function repeated<T>(values: readonly T[]): T[] {
  return [...new Set(values.filter((value, i) => values.indexOf(value) !== i))];
}

/** Returns whether the text is an IP address or a host name. */
export function isHost(host: string): boolean {
  return (
    isIP(host) !== 0 ||
    /^(?=.{1,253}$)[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?(\.[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)*$/i.test(host)
  );
}

import type { IncomingMessage } from 'node:http';
import { parse } from 'smol-toml';
import { signedRequest } from '../../auth/request.ts';
import { readConfigText } from '../config/config_text.ts';
import { formatAddress } from '../../base/http/address.ts';
import { given } from '../../base/given.ts';
import type { DbAddress } from '../../s3db/cluster/db_address.ts';
import type { Config } from '../config/config.ts';
import { databaseKeys, hasSeeds } from '../config/discovery.ts';
import { expandRanges } from '../config/ranges.ts';
import { isOutdated } from '../database/discovery.ts';
import { authenticate } from '../../auth/authenticate.ts';
import { AuthError } from '../../auth/errors.ts';
import { staticCredentials } from '../../auth/static_credentials.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import type { JoinEndpoint } from '../../admin/options.ts';
import type { ProcessContext } from '../process/context.ts';
import { adminUsesTls } from '../config/roles.ts';
import { joinCredential, joinService } from '../certificates/join_credential.ts';

/** Names of the settings in a config file that apply only to the host of that file. */
export const ownKeys: readonly string[] = [
  'host',
  'bind',
  'node_host',
  'base_path',
  'nodes',
  'buckets',
  'discovery',
  'apply',
];

/**
 * Returns the endpoint that gives the cluster's config to hosts that know the cluster secret. Undefined without TLS,
 * because the config contains secret access keys.
 */
export function joinEndpoint(
  context: ProcessContext,
  registry: MemberRegistry,
  replicas: () => readonly DbAddress[],
): JoinEndpoint | undefined {
  const { config, identity, clock } = context;
  if (!adminUsesTls(config)) return undefined;
  const credential = joinCredential(identity);
  const credentials = staticCredentials([
    { ...credential, accountId: '-', displayName: '-', admin: false, policy: [] },
  ]);
  return {
    authenticate: async (request: IncomingMessage) => {
      try {
        const found = await authenticate(signedRequest(request), {
          credentials,
          nowMs: clock(),
          region: config.region,
          service: joinService,
        });
        return found.kind === 'signed' && !found.presigned
          ? {}
          : { refusal: "the cluster's secret is needed here" };
      } catch (error) {
        if (error instanceof AuthError) return { refusal: error.message };
        throw error;
      }
    },
    config: async () => {
      const { settings: raw } = expandRanges(config.file, parse(await readConfigText(config.file)));
      const shared = Object.entries(raw).filter(([key]) => !ownKeys.includes(key));
      const members = registry.current.members.filter((member) => member.state !== 'removed');
      return {
        ...Object.fromEntries(shared),
        ...currentDatabases(config, { tables: raw['db'], replicas: replicas() }),
        nodes: members.map(({ id, host, port, weight, zone, rack, capacityBytes }) => ({
          id,
          host,
          port,
          path: `shards/node-${id}/`,
          // A weight in the config would keep the node from following its capacity.
          ...given({ weight: capacityBytes === undefined ? weight : undefined, zone, rack }),
        })),
      };
    },
  };
}

/**
 * Returns the settings that replace the file's `[[db]]` if the replicas have changed since it was written: the tables that
 * are still correct, and all replicas as seeds.
 */
function currentDatabases(
  config: Config,
  { tables = [], replicas }: { readonly tables: unknown; readonly replicas: readonly DbAddress[] },
): object {
  // The file has no table for a replica that was added while s3d ran.
  const correct = config.db
    .filter((db) => db.beside === undefined && !isOutdated(db, replicas))
    .map(({ id }) => id);
  if (!hasSeeds(config) && correct.length === config.db.length && correct.length === replicas.length)
    return {};
  const seeds = replicas.length > 0 ? replicas : config.discovery.seeds;
  return {
    db: (tables as readonly { readonly id: number }[]).filter(({ id }) => correct.includes(id)),
    discovery: { seeds: seeds.map(formatAddress), ...databaseKeys(config) },
  };
}

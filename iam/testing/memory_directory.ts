import { randomBytes as systemRandom } from 'node:crypto';
import type { Credential } from '../../auth/credentials.ts';
import type { Naming } from '../../auth/policy/minio/foreign_names.ts';
import { staticAccounts, staticCredentials } from '../../auth/static_credentials.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { SiteKeys } from '../credentials/site_keys.ts';
import { TokenSealer } from '../credentials/tokens.ts';
import { UserCredentials } from '../credentials/user_credentials.ts';
import type { Actor } from '../store/directory.ts';
import { SecretSealer } from '../store/sealed_secret.ts';
import { StoredDirectory } from '../store/stored_directory.ts';
import { Sessions } from '../sts/sessions.ts';
import { UserStore } from '../users/user_store.ts';

export const testActor: Actor = { principal: 'a test', action: 'Test' };

interface MemoryDirectoryOptions {
  /** Give two directories the same state to have two gateways. Default: a new one in memory. */
  readonly state?: GlobalState;
  /** Keys of the config file. */
  readonly configured?: readonly Credential[];
  /** Returns whether the config has a provider. Default: it has all. */
  readonly hasProvider?: (name: string, accountId: string) => boolean;
  readonly requireFormat?: (version: number) => Promise<void>;
  readonly dialect?: () => Dialect;
  readonly ldap?: (() => Naming['ldap']) | undefined;
  readonly clusterSecret?: Uint8Array;
  readonly clock?: () => number;
  readonly randomBytes?: (length: number) => Buffer;
  /** Time for the cache of credentials. Default: `clock`. */
  readonly monotonicMs?: () => number;
}

/** Returns the real directory and lookup of credentials of one gateway, over rows in memory. `log` is its audit log. */
export function memoryDirectory(options: MemoryDirectoryOptions = {}) {
  const { state = new MemoryState(), configured = [], clusterSecret = Buffer.alloc(32, 7) } = options;
  const {
    clock = Date.now,
    monotonicMs = clock,
    hasProvider = () => true,
    randomBytes = systemRandom,
  } = options;
  const sealer = new SecretSealer({ clusterSecret, randomBytes });
  const tokens = new TokenSealer({ clusterSecret, randomBytes });
  const log: object[] = [];
  const logger = { info: (fields: object) => void log.push(fields), debug: () => undefined };
  const directory = new StoredDirectory({
    ...{ state, configured, sealer, clock, randomBytes },
    logger,
    requireFormat: options.requireFormat,
    dialect: options.dialect,
    ldap: options.ldap,
    onChange: () => credentials.forget(),
  });
  const siteKeys = new SiteKeys({ state, sealer, monotonicMs });
  const credentials: UserCredentials = new UserCredentials({
    configured: { credentials: staticCredentials(configured), accounts: staticAccounts(configured) },
    ...{ directory, siteKeys, sealer, clock, monotonicMs, tokens, hasProvider },
  });
  const sessions = new Sessions({ tokens, clock, logger });
  const users = new UserStore({ directory, sealer, clock });
  return { directory, users, credentials, sessions, siteKeys, state, sealer, log };
}

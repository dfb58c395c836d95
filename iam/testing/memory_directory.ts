import { randomBytes } from 'node:crypto';
import type { Credential } from '../../auth/credentials.ts';
import { staticAccounts, staticCredentials } from '../../auth/static_credentials.ts';
import type { GlobalState } from '../../backend/global_state.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { SecretSealer } from '../sealed_secret.ts';
import type { Actor } from '../store/directory.ts';
import { StoredDirectory } from '../store/stored_directory.ts';
import { UserCredentials } from '../user_credentials.ts';

export const testActor: Actor = { principal: 'a test', action: 'Test' };

interface MemoryDirectoryOptions {
  /** Give two directories the same state to have two gateways. Default: a new one in memory. */
  readonly state?: GlobalState;
  /** Keys of the config file. */
  readonly configured?: readonly Credential[];
  readonly clusterSecret?: Uint8Array;
  readonly clock?: () => number;
  /** Time for the cache of credentials. Default: `clock`. */
  readonly monotonicMs?: () => number;
}

/** Returns the real directory and lookup of credentials of one gateway, over rows in memory. `log` is its audit log. */
export function memoryDirectory(options: MemoryDirectoryOptions = {}) {
  const { state = new MemoryState(), configured = [], clusterSecret = Buffer.alloc(32, 7) } = options;
  const { clock = Date.now, monotonicMs = clock } = options;
  const sealer = new SecretSealer({ clusterSecret, randomBytes });
  const log: object[] = [];
  const directory = new StoredDirectory({
    ...{ state, configured, sealer, clock, randomBytes },
    logger: { info: (fields) => void log.push(fields), debug: () => undefined },
    onChange: () => credentials.forget(),
  });
  const credentials: UserCredentials = new UserCredentials({
    configured: { credentials: staticCredentials(configured), accounts: staticAccounts(configured) },
    ...{ directory, sealer, clock, monotonicMs },
  });
  return { directory, credentials, state, sealer, log };
}

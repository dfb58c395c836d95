import { randomBytes } from 'node:crypto';
import type { GlobalState } from '../../backend/global_state.ts';
import type { ProcessContext } from '../process/context.ts';
import { openCredentials } from '../process/credentials.ts';
import { SecretSealer } from '../../iam/sealed_secret.ts';
import type { Directory } from '../../iam/store/directory.ts';
import { StoredDirectory } from '../../iam/store/stored_directory.ts';
import { UserCredentials } from '../../iam/user_credentials.ts';
import { UserStore } from '../../iam/user_store.ts';

/** Opens the users and access keys of the config, and those in the database, which can be changed at run time. */
export function openUsers(
  context: ProcessContext,
  state: GlobalState,
): { readonly directory: Directory; readonly users: UserStore; readonly credentials: UserCredentials } {
  const { config, identity, clock, threads, logger } = context;
  const sealer = new SecretSealer({ clusterSecret: identity.secret, randomBytes });
  const onChange = (): void => {
    credentials.forget();
    threads?.forgetKeys();
  };
  const configured = openCredentials(config);
  const directory = new StoredDirectory({
    configured: config.auth.map((auth) => ({
      accessKeyId: auth.access_key_id,
      accountId: auth.account_id,
      displayName: auth.name,
    })),
    ...{ state, sealer, clock, randomBytes, logger, onChange },
  });
  const users = new UserStore({
    configured: configured.credentials,
    configuredMembers: config.auth.map(({ account_id: accountId, email }) => ({ accountId, email })),
    state,
    sealer,
    clock,
    randomBytes,
    onChange,
  });
  const credentials = new UserCredentials({
    configured,
    directory,
    clock,
    sealer,
    monotonicMs: () => performance.now(),
  });
  return { directory, users, credentials };
}

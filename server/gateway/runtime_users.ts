import { randomBytes } from 'node:crypto';
import { diskUsers } from '../../backend/migration/disks/rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { LoginThrottle } from '../../base/http/login_throttle.ts';
import { SiteKeys } from '../../iam/credentials/site_keys.ts';
import { TokenSealer } from '../../iam/credentials/tokens.ts';
import { UserCredentials } from '../../iam/credentials/user_credentials.ts';
import { refreshLastingKeys } from '../../iam/login/lasting_keys.ts';
import { guessChecker } from '../../iam/login/password_guesses.ts';
import { Passwords } from '../../iam/login/passwords.ts';
import { storeBuiltIn } from '../../iam/minio/built_in.ts';
import type { Providers } from '../../iam/providers/providers.ts';
import type { EntityChange } from '../../iam/store/audit.ts';
import { changeWarnings } from '../../iam/store/documents.ts';
import type { ExternalIdentity } from '../../iam/store/entities.ts';
import { fitsIntoToken, storeContext } from '../../iam/store/login_contexts.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { StoredDirectory } from '../../iam/store/stored_directory.ts';
import { Sessions } from '../../iam/sts/sessions.ts';
import { UserStore } from '../../iam/users/user_store.ts';
import { formatGate } from '../history/format_gate.ts';
import { signInFacts } from '../features/policy_warnings.ts';
import type { ProcessContext } from '../process/context.ts';
import { limitsKnownKeys, openCredentials } from '../process/credentials.ts';
import { openProviders } from './providers.ts';
import type { Identities } from '../features/identities.ts';
import { hasMinioDisks } from '../config/minio_disks.ts';

/** For one transaction, which can be an import of thousands of policies. */
const maxLoggedWarnings = 20;

/** Opens the users and access keys of the config, and those in the database, which can be changed at run time. */
export function openUsers(context: ProcessContext, state: GlobalState): Identities {
  const { config, settings, identity, clock, threads, mainThread, logger } = context;
  const sealer = new SecretSealer({ clusterSecret: identity.secret, randomBytes });
  const changes = (threads ?? mainThread)?.identityChanges ?? new Int32Array(1);
  const onChange = (changed: readonly EntityChange[]): void => {
    credentials.forget();
    Atomics.add(changes, 0, 1);
    // IAM's answers have no place for warnings.
    const warnings = changeWarnings(changed, signInFacts(settings)).take(maxLoggedWarnings);
    for (const { accountId, warning } of warnings) logger.warn({ accountId }, warning);
  };
  const configured = openCredentials(config);
  const directory = new StoredDirectory({
    configured: config.auth.map((auth) => ({
      accessKeyId: auth.access_key_id,
      accountId: auth.account_id,
      displayName: auth.name,
    })),
    requireFormat: config.backend === 'distributed' ? formatGate(state, clock) : undefined,
    dialect: () => settings.dialect,
    ldap: () => {
      const { ldap } = settings.current;
      return ldap && { accountId: ldap.account_id, isMinio: ldap.minio === true };
    },
    ruleNames: () => providers.ruleNames(),
    ...{ state, sealer, clock, randomBytes, logger, onChange },
  });
  const users = new UserStore({
    configuredMembers: config.auth.map(({ account_id: accountId, email }) => ({ accountId, email })),
    hasProviders: () => settings.current.oidc.length > 0 || settings.current.ldap !== undefined,
    ...{ directory, sealer, clock },
  });
  const providers: Providers = openProviders(context, {
    directory,
    storeBuiltIn: async (policy) => {
      // Without MinIO's own policies, the claim `readwrite,no-payroll` would keep its Allow and lose its Deny.
      const imported = await diskUsers.read(state);
      if (imported === undefined ? hasMinioDisks(config) : imported.failure !== undefined) return;
      await directory.change({ principal: 'the config', action: 'sign in' }, (change) =>
        storeBuiltIn(change, policy),
      );
    },
    forToken: identityShortener(context, state),
    onSignIn: (external, accountId, login) =>
      refreshLastingKeys(directory, { accountId, identity: external }, login),
  });
  const tokens = new TokenSealer({ clusterSecret: identity.secret, randomBytes });
  const siteKeys = new SiteKeys({ state, sealer, monotonicMs: () => performance.now() });
  const credentials = new ThreadCredentials(changes, {
    configured,
    limitsKnownKeys: limitsKnownKeys(config),
    directory,
    siteKeys,
    clock,
    sealer,
    tokens,
    hasProvider: (name, accountId) => providers.has(name, accountId),
    monotonicMs: () => performance.now(),
  });
  // Rights depend on `[ldap]`.
  settings.onChange(() => credentials.forget());
  const passwords = new Passwords();
  const loginThrottle = new LoginThrottle(() => performance.now());
  return {
    directory,
    users,
    credentials,
    providers,
    sealer,
    siteKeys,
    passwords,
    loginThrottle,
    checkGuess: guessChecker({ passwords, throttle: loginThrottle }),
    sessions: new Sessions({ tokens, clock, logger, maxAssumedMs: config.minio.sts_duration }),
  };
}

/** Returns the function that moves long lists of groups from a person's token into the database. */
function identityShortener(
  { config, clock, logger }: ProcessContext,
  state: GlobalState,
): (identity: ExternalIdentity) => Promise<ExternalIdentity> {
  const requireFormat = config.backend === 'distributed' ? formatGate(state, clock) : undefined;
  return async (identity) => {
    if (fitsIntoToken(identity)) return identity;
    try {
      await requireFormat?.(6);
      return await storeContext(identity, { state, nowMs: clock() });
    } catch (error) {
      // A token of STS has more room than a cookie, so the login may still work.
      logger.warn(
        { err: error, person: identity.displayName },
        "a person's groups can't be stored, and may not fit into their token",
      );
      return identity;
    }
  };
}

/** Clears its cache when any thread has changed an identity. A message between threads could come after the next request. */
class ThreadCredentials extends UserCredentials {
  readonly #changes: Int32Array;
  #seen = 0;

  constructor(changes: Int32Array, options: ConstructorParameters<typeof UserCredentials>[0]) {
    super(options);
    this.#changes = changes;
  }

  override find(accessKeyId: string, token?: string): ReturnType<UserCredentials['find']> {
    this.#catchUp();
    return super.find(accessKeyId, token);
  }

  override findCurrent(accessKeyId: string, token?: string): ReturnType<UserCredentials['find']> {
    this.#catchUp();
    return super.findCurrent(accessKeyId, token);
  }

  #catchUp(): void {
    const changes = Atomics.load(this.#changes, 0);
    if (changes !== this.#seen) this.forget();
    this.#seen = changes;
  }
}

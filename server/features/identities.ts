import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import type { SiteKeys } from '../../iam/credentials/site_keys.ts';
import type { UserCredentials } from '../../iam/credentials/user_credentials.ts';
import type { CheckGuess } from '../../iam/login/password_guesses.ts';
import type { Passwords } from '../../iam/login/passwords.ts';
import type { Providers } from '../../iam/providers/providers.ts';
import type { Directory } from '../../iam/store/directory.ts';
import type { SecretSealer } from '../../iam/store/sealed_secret.ts';
import type { Sessions } from '../../iam/sts/sessions.ts';
import type { UserStore } from '../../iam/users/user_store.ts';

/** The users, keys and sessions of a thread. */
export interface Identities {
  readonly directory: Directory;
  readonly users: UserStore;
  readonly credentials: UserCredentials;
  readonly sessions: Sessions;
  readonly providers: Providers;
  readonly sealer: SecretSealer;
  readonly siteKeys: SiteKeys;
  /** The one queue of this thread for hashing passwords. */
  readonly passwords: Passwords;
  /** Counts wrong secrets for `checkGuess`, and for the admin listener with its console. */
  readonly loginThrottle: LoginThrottle;
  readonly checkGuess: CheckGuess;
}

import type { CredentialStore } from '../../auth/credentials.ts';
import type { Passwords } from '../../iam/login/passwords.ts';
import type { Providers } from '../../iam/providers/providers.ts';
import type { Directory } from '../../iam/store/directory.ts';
import type { SecretSealer } from '../../iam/store/sealed_secret.ts';
import type { Sessions as TemporarySessions } from '../../iam/sts/sessions.ts';
import type { S3App } from '../../s3/app.ts';
import type { Sessions } from '../http/sessions.ts';
import type { Person } from './api.ts';

/** Parts of a gateway that the routes under `/console` need. */
export interface ConsoleOptions {
  readonly sessions: Sessions;
  readonly credentials: CredentialStore;
  readonly directory: Directory;
  readonly passwords: Passwords;
  readonly providers: Pick<Providers, 'choices' | 'beginLogin' | 'finishLogin' | 'verifyPassword'>;
  /** Issues the credentials of those who sign in without a key. */
  readonly temporary: TemporarySessions;
  readonly sealer: SecretSealer;
  /** Names of the admin listener, as HOST or HOST:PORT, to which a provider may send people back. */
  readonly ownHosts: readonly string[];
  /** The name in `MINIO_ROOT_USER`, which is the ID of its key. Only `s3d server` has one. */
  readonly rootUser?: string | undefined;
  readonly clock: () => number;
  /** Returns the app of the S3 listener, or undefined while the gateway starts or stops. */
  readonly s3App: () => S3App | undefined;
  readonly s3Listener: Person['s3'];
}

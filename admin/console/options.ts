import type { CredentialStore } from '../../auth/credentials.ts';
import type { S3App } from '../../s3/app.ts';
import type { Sessions } from '../http/sessions.ts';
import type { Person } from './api.ts';

/** Parts of a gateway that the routes under `/console` need. */
export interface ConsoleOptions {
  readonly sessions: Sessions;
  readonly credentials: CredentialStore;
  readonly clock: () => number;
  /** Returns the app of the S3 listener, or undefined while the gateway starts or stops. */
  readonly s3App: () => S3App | undefined;
  readonly s3Listener: Person['s3'];
}

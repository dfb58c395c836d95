/** The port through which the S3 listener hands over the calls of IAM and STS, which use AWS's Query protocol. */
import type { RequestClient } from '../base/http/request_client.ts';
import type { PrivateCheck } from './private_use.ts';
import type { Authenticated, SignedRequest } from './request.ts';

export interface QueryRequest extends SignedRequest {
  readonly requestId: string;
  /** Address of the client, if it is known. */
  readonly client: string | undefined;
  readonly claimedAddresses?: RequestClient['claimedAddresses'];
  readonly isPrivate?: PrivateCheck | undefined;
  /** Whether the client uses TLS, to this server or to a trusted proxy. */
  readonly isSecure: boolean;
  /** Whether this process has signed the request, for the console. Nobody else has seen its headers then. */
  readonly isSignedHere: boolean;
  readonly body: AsyncIterable<Uint8Array>;
  /** Names the request in logs and metrics. The name must come from a table, never from the client. */
  readonly name: (operation: string) => void;
  /** Counts the request as one in progress. Returns false if there are too many. */
  readonly admit: (caller: Authenticated) => boolean;
}

export interface QueryAnswer {
  readonly status: number;
  readonly xml: string;
  readonly errorCode?: string;
  /** Reason for a failure of the server, for the log alone. */
  readonly failure?: string | undefined;
}

export interface QueryApi {
  /** Never rejects: errors are answers too. */
  answer(request: QueryRequest): Promise<QueryAnswer>;
}

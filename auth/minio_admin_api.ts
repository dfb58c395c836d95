/** The port through which the S3 listener hands over the calls of MinIO's admin API. All is plain data, so it can pass between threads. */
import type { TlsSession, RequestClient } from '../base/http/request_client.ts';
import type { Credential } from './credentials.ts';
import type { SignedRequest } from './request.ts';

export interface MinioAdminRequest extends Omit<SignedRequest, 'headers'> {
  readonly requestId: string;
  readonly headers: readonly (readonly [name: string, values: readonly string[]])[];
  /** Address of the client, if it is known. */
  readonly client: string | undefined;
  readonly claimedAddresses?: RequestClient['claimedAddresses'];
  /** Whether it is known to come from a private network. */
  readonly isPrivate?: boolean;
  /** Whether the client uses TLS, to this server or to a trusted proxy. */
  readonly isSecure: boolean;
  readonly tls?: TlsSession | undefined;
  /** Whether it asks for metrics, with a token instead of a signature. */
  readonly isScrape?: boolean;
  /** Asks for the next part of an endless answer, or ends that. Only the listener sets it. */
  readonly stream?: { readonly id: string; readonly ends: boolean };
  /** Absent until the API has asked for it. */
  readonly body?: Uint8Array;
}

export interface MinioAdminAnswer {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: Uint8Array;
  readonly errorCode?: string;
  /** Present if the body is a part of an endless answer. */
  readonly streamId?: string;
  /** Present once the signature is verified. */
  readonly signer?: { readonly credential: Credential; readonly signedAtMs: number } | undefined;
}

/** Says that the caller may use the route. Read at most `maxBytes` of the body, and send the request again with it. */
export interface BodyWanted extends Pick<MinioAdminAnswer, 'signer'> {
  readonly maxBytes: number;
}

/** Never rejects: errors are answers too. */
export type MinioAdminApi = (request: MinioAdminRequest) => Promise<MinioAdminAnswer | BodyWanted>;

/** Returns an error in MinIO's form. */
export function minioRefusal(
  { status, code, message }: { readonly status: number; readonly code: string; readonly message: string },
  { rawPath, requestId }: Pick<MinioAdminRequest, 'rawPath' | 'requestId'>,
): MinioAdminAnswer {
  const json = { Code: code, Message: message, Resource: rawPath, RequestId: requestId };
  const headers = { 'content-type': 'application/json' };
  return { status, headers, body: Buffer.from(JSON.stringify(json)), errorCode: code };
}

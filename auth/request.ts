import type { IncomingMessage } from 'node:http';
import type { Credential } from './credentials.ts';
import type { SigningKey } from './signature.ts';

/** The parts of a request that its signature covers. */
export interface SignedRequest {
  readonly method: string;
  /** Path of the request target exactly as sent: nothing is decoded, and dots aren't resolved. */
  readonly rawPath: string;
  /** Query exactly as sent, without `?`. */
  readonly rawQuery: string;
  /** Names in lower case; repeated headers keep their order. */
  readonly headers: ReadonlyMap<string, readonly string[]>;
}

/** Returns the parts of a request that its signature covers. */
export function signedRequest(request: IncomingMessage): SignedRequest {
  const target = request.url ?? '/';
  const question = target.indexOf('?');
  return {
    method: request.method ?? 'GET',
    rawPath: question < 0 ? target : target.slice(0, question),
    rawQuery: question < 0 ? '' : target.slice(question + 1),
    headers: headersByName(request.rawHeaders),
  };
}

/** Groups headers by their names in lower case. `rawHeaders` alternates names and values, as in node:http. */
export function headersByName(rawHeaders: readonly string[]): SignedRequest['headers'] {
  const headers = new Map<string, string[]>();
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] ?? '').toLowerCase();
    const value = rawHeaders[at + 1] ?? '';
    const values = headers.get(name);
    if (values === undefined) headers.set(name, [value]);
    else values.push(value);
  }
  return headers;
}

/** The caller, and how to check the payload while it is read. */
export type Authenticated =
  | { readonly kind: 'anonymous'; readonly payload: PayloadCheck }
  | {
      readonly kind: 'signed';
      readonly credential: Credential;
      readonly presigned: boolean;
      /** Version of the signature. Default: 4. */
      readonly version?: 2;
      /** Time of the signature according to the client, in milliseconds since 1970. */
      readonly signedAtMs: number;
      readonly payload: PayloadCheck;
    };

/**
 * How to check a payload, from `x-amz-content-sha256`. For `chunked`, `signing` is present if the chunks and trailers
 * are signed.
 */
export type PayloadCheck =
  | { readonly kind: 'unsigned' }
  | { readonly kind: 'sha256'; readonly hex: string }
  | {
      readonly kind: 'chunked';
      readonly trailer: boolean;
      readonly signing?: ChunkSigning;
      /** Trailers announced in `x-amz-trailer`, in lower case. Exactly these must be sent. */
      readonly trailerNames?: readonly string[];
      /** Exact size of the payload, from `x-amz-decoded-content-length`. */
      readonly decodedSizeBytes?: number;
    };

export interface ChunkSigning {
  readonly signingKey: SigningKey;
  /** Time of the request's signature as `yyyymmddThhmmssZ`. */
  readonly timestamp: string;
  /** Credential scope: `date/region/service/aws4_request`. */
  readonly scope: string;
  /** The request's own signature in hex. The chain of chunk signatures starts with it. */
  readonly seedSignature: string;
}

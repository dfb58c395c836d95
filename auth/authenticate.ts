import { refusePublicUse, type PrivateCheck } from './private_use.ts';
import {
  algorithmRefused,
  type PresignedClaim,
  type SignatureClaim,
  parseAuthorizationHeader,
  parsePresignedQuery,
  querySignatureVersion,
  wrongScope,
} from './signature_claim.ts';
import { canonicalHeader, canonicalPath, canonicalQuery, queryParameters, wireBytes } from './canonical.ts';
import { currentCredentials, type Credential, type CredentialStore } from './credentials.ts';
import { AuthError, missingDate, wrongSignature } from './errors.ts';
import { impliedHeader } from './implied_headers.ts';
import { payloadCheck } from './payload_check.ts';
import type { Authenticated, SignedRequest } from './request.ts';
import {
  algorithm,
  emptySha256,
  equalInConstantTime,
  scopeText,
  sha256Hex,
  signHex,
  type SigningKey,
  signingKeyFor,
} from './signature.ts';
import {
  checkOlderPresigned,
  checkOlderSignature,
  parseOlderHeader,
  parseOlderPresigned,
} from './signature_v2.ts';
import { formatBasicIso, formatIso, parseBasicIso, parseHttpDate } from './timestamp.ts';

/** Maximum difference between the client's clock and ours, in either direction. */
export const maxSkewMs = 15 * 60 * 1000;

const tokenName = 'x-amz-security-token';

/** Options of `authenticate`. */
export interface AuthenticateOptions {
  readonly credentials: CredentialStore;
  readonly isPrivate?: PrivateCheck | undefined;
  /** The current time in milliseconds since 1970. */
  readonly nowMs: number;
  /** Region that requests must be signed for. */
  readonly region: string;
  /** Accepts signatures for any region, as GetBucketLocation needs: clients call it to find out the right region. */
  readonly anyRegion?: boolean;
  /** Service that requests must be signed for, such as `s3` or `s3db`. */
  readonly service: string;
  /**
   * SHA-256 of the whole body in hex, if the caller has already read the body. It replaces a missing
   * `x-amz-content-sha256` header, which is required only for `s3`, and `UNSIGNED-PAYLOAD` in a presigned URL.
   */
  readonly bodySha256?: string;
  /**
   * Returns the parameter of a presigned URL that the service takes for a header. The request then needn't have that header,
   * even if it is signed.
   */
  readonly headerInQuery?: (name: string) => readonly string[] | undefined;
  /**
   * Accepts signature version 2 in presigned URLs, and with `inHeader` also in the `Authorization` header. `hostedBucket`
   * is the bucket that the Host header names, if any. Absent: that version is refused.
   */
  readonly older?:
    | {
        readonly hostedBucket: string | undefined;
        readonly inHeader?: boolean;
        /** Sub-resources that a signature in the header may leave out. */
        readonly mayOmit?: readonly string[];
      }
    | undefined;
}

/**
 * Identifies the caller by AWS Signature Version 4, in the `Authorization` header or in the query of a presigned URL. A
 * request with neither is anonymous. Permissions aren't checked here.
 *
 * The signature covers the method, path, query, `host`, every `x-amz-*` header, and the hash that the client declares
 * for the payload. The payload itself isn't verified here: read the body through `decodePayload` with the returned
 * check, which verifies the hash or the chunk signatures.
 *
 * @throws AuthError if a request claims to be signed and its signature isn't valid. Such a request is never treated as
 *   anonymous.
 */
export async function authenticate(
  request: SignedRequest,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const caller = await identify(request, options);
  if (caller.kind === 'anonymous') return caller;
  refusePublicUse(caller.credential, options.isPrivate);
  options.credentials.noteUse?.(caller.credential, options.service);
  return caller;
}

/**
 * Like `authenticate`, but returns the caller's rights as they are now. Reading them can take hundreds of rows, and access
 * key IDs aren't secret. So the signature must first fit the cached key, if there is one.
 */
export async function authenticateCurrent(
  request: SignedRequest,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const current = currentCredentials(options.credentials);
  const find: CredentialStore['find'] = async (...key) =>
    (await options.credentials.find(...key)) ?? current.find(...key);
  await identify(request, { ...options, credentials: { find } });
  return authenticate(request, { ...options, credentials: current });
}

async function identify(request: SignedRequest, options: AuthenticateOptions): Promise<Authenticated> {
  const authorization = request.headers.get('authorization');
  const parameters = queryParameters(request.rawQuery);
  const queryVersion = querySignatureVersion(parameters);
  if (authorization !== undefined && (queryVersion !== undefined || authorization.length !== 1)) {
    throw new AuthError(
      'InvalidArgument',
      'Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string ' +
        'parameter or the Authorization header should be specified',
      { ArgumentName: 'Authorization' },
    );
  }
  if (authorization !== undefined) {
    const older =
      options.older?.inHeader === true ? await authenticateOlderHeader(request, options) : undefined;
    return (
      older ?? (await authenticateHeader(request, parseAuthorizationHeader(authorization[0] ?? ''), options))
    );
  }
  if (queryVersion === 2) return authenticateOlderPresigned(request, options);
  if (queryVersion === 4)
    return await authenticatePresigned(request, parsePresignedQuery(parameters), options);
  const contentSha256 = single(request.headers, 'x-amz-content-sha256');
  return { kind: 'anonymous', payload: payloadCheck(request.headers, { contentSha256 }) };
}

async function authenticateHeader(
  request: SignedRequest,
  claim: SignatureClaim,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const timeMs = requestTime(request.headers);
  const timestamp = formatBasicIso(timeMs);
  checkScope(claim, timestamp, options);
  checkSignedHeaders(request, claim);
  const contentSha256 = headerContentSha256(request, options);
  const credential = await findCredential(request, claim, options);
  checkSkew(timeMs, options.nowMs);
  const signingKey = checkSignature(request, claim, { credential, timestamp, contentSha256 });
  const signing = { signingKey, timestamp, scope: scopeText(claim.scope), seedSignature: claim.signature };
  return {
    kind: 'signed',
    credential,
    presigned: false,
    signedAtMs: timeMs,
    payload: payloadCheck(request.headers, { contentSha256, signing }),
  };
}

async function authenticatePresigned(
  request: SignedRequest,
  claim: PresignedClaim,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const timeMs = parseBasicIso(claim.date);
  if (timeMs === undefined) {
    throw wrongScope('query', "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"");
  }
  checkScope(claim, claim.date, options);
  checkSignedHeaders(request, claim);
  const header = single(request.headers, 'x-amz-content-sha256');
  if (header !== undefined && claim.contentSha256 !== undefined && header !== claim.contentSha256) {
    throw new AuthError('InvalidRequest', 'x-amz-content-sha256 differs between the query and the header.');
  }
  const declared = claim.contentSha256 ?? header;
  const signedSha256 = claim.signedHeaders.includes('x-amz-content-sha256') ? declared : claim.contentSha256;
  const credential = await findCredential(request, claim, options);
  checkValidity(claim, { timeMs, nowMs: options.nowMs });
  checkSignature(request, claim, {
    credential,
    timestamp: claim.date,
    contentSha256: signedSha256 ?? options.bodySha256 ?? 'UNSIGNED-PAYLOAD',
    headerInQuery: options.headerInQuery,
  });
  return {
    kind: 'signed',
    credential,
    presigned: true,
    signedAtMs: timeMs,
    payload: payloadCheck(request.headers, { contentSha256: declared }),
  };
}

async function authenticateOlderPresigned(
  request: SignedRequest,
  options: AuthenticateOptions,
): Promise<Authenticated> {
  const { older, nowMs } = options;
  if (older === undefined) throw algorithmRefused('query');
  const claim = parseOlderPresigned(request);
  const credential = await findCredential(request, claim, options);
  checkOlderPresigned(request, claim, { ...older, credential, nowMs });
  return {
    kind: 'signed',
    credential,
    presigned: true,
    version: 2,
    // The URL doesn't tell when it was signed. For a policy that limits the age of signatures, it is too old.
    signedAtMs: 0,
    payload: payloadCheck(request.headers, {
      contentSha256: single(request.headers, 'x-amz-content-sha256'),
    }),
  };
}

/** Returns undefined unless the header has signature version 2. */
async function authenticateOlderHeader(
  request: SignedRequest,
  options: AuthenticateOptions,
): Promise<Authenticated | undefined> {
  const claim = parseOlderHeader(request);
  if (claim === undefined) return undefined;
  const credential = await findCredential(request, claim, options);
  checkSkew(claim.timeMs, options.nowMs);
  checkOlderSignature(request, claim, {
    credential,
    hostedBucket: options.older?.hostedBucket,
    omitted: options.older?.mayOmit,
  });
  const contentSha256 = single(request.headers, 'x-amz-content-sha256');
  const payload = payloadCheck(request.headers, { contentSha256 });
  return { kind: 'signed', credential, presigned: false, version: 2, signedAtMs: claim.timeMs, payload };
}

/** Returns the value of a header that must not be repeated. */
function single(headers: SignedRequest['headers'], name: string): string | undefined {
  const values = headers.get(name);
  if (values === undefined || values.length === 0) return undefined;
  if (values.length > 1) throw new AuthError('InvalidRequest', `The header ${name} is given more than once.`);
  return values[0]?.trim();
}

/** Returns the time of the signature: `x-amz-date`, else `date`, which may be an HTTP date. */
function requestTime(headers: SignedRequest['headers']): number {
  const amzDate = single(headers, 'x-amz-date');
  const text = amzDate ?? single(headers, 'date') ?? '';
  const timeMs = parseBasicIso(text) ?? (amzDate === undefined ? parseHttpDate(text) : undefined);
  if (timeMs === undefined) throw missingDate();
  return timeMs;
}

function checkSkew(timeMs: number, nowMs: number): void {
  if (Math.abs(nowMs - timeMs) > maxSkewMs) {
    throw new AuthError(
      'RequestTimeTooSkewed',
      'The difference between the request time and the current time is too large.',
      {
        RequestTime: formatBasicIso(timeMs),
        ServerTime: formatIso(nowMs),
        MaxAllowedSkewMilliseconds: String(maxSkewMs),
      },
    );
  }
}

function checkScope(claim: SignatureClaim, timestamp: string, options: AuthenticateOptions): void {
  const { date, region, service } = claim.scope;
  if (service !== options.service) {
    throw wrongScope(
      claim.form,
      `the service in the credential scope is wrong; expecting "${options.service}".`,
    );
  }
  if (region !== options.region && options.anyRegion !== true) {
    throw wrongScope(claim.form, `the region is wrong; expecting '${options.region}'`, options.region);
  }
  if (date !== timestamp.slice(0, 8)) {
    throw wrongScope(claim.form, 'the date in the credential scope differs from the date of the request.');
  }
}

/** Checks that every `x-amz-*` header in the request is signed, because each of them changes what the request means. */
function checkSignedHeaders(request: SignedRequest, claim: SignatureClaim): void {
  const signed = new Set(claim.signedHeaders);
  // The last line of the canonical request covers this one. The holder of a presigned URL may add it, which can only get
  // the request refused.
  signed.add('x-amz-content-sha256');
  const unsigned: string[] = [];
  for (const name of request.headers.keys()) {
    if (name.startsWith('x-amz-') && !signed.has(name)) unsigned.push(name);
  }
  if (unsigned.length > 0) {
    throw new AuthError('AccessDenied', 'There were headers present in the request which were not signed', {
      HeadersNotSigned: unsigned.slice(0, 20).join(', '),
    });
  }
  single(request.headers, 'host');
}

function headerContentSha256(request: SignedRequest, options: AuthenticateOptions): string {
  const value = single(request.headers, 'x-amz-content-sha256');
  if (value !== undefined) return value;
  if (options.service === 's3') {
    throw new AuthError('InvalidRequest', 'Missing required header for this request: x-amz-content-sha256');
  }
  return options.bodySha256 ?? emptySha256;
}

/**
 * Returns the session token in the header or, for a presigned URL, in the query. The token needn't be signed, because it
 * opens only with its own access key ID, and the secret is derived from it.
 */
function sessionToken({ headers, rawQuery }: SignedRequest): string | undefined {
  const header = headers.get(tokenName);
  if (header !== undefined) return header.join().trim();
  if (headers.has('authorization')) return undefined;
  return queryParameters(rawQuery).find(({ name }) => name.toLowerCase() === tokenName)?.value;
}

async function findCredential(
  request: SignedRequest,
  claim: Pick<SignatureClaim, 'accessKeyId'>,
  options: AuthenticateOptions,
): Promise<Credential> {
  const credential = await options.credentials.find(claim.accessKeyId, sessionToken(request));
  if (credential !== undefined) return credential;
  throw new AuthError(
    'InvalidAccessKeyId',
    'The AWS Access Key Id you provided does not exist in our records.',
    accessKeyDetail(claim.accessKeyId),
  );
}

/** Returns the access key id for the error message, but only if it is printable ASCII. */
function accessKeyDetail(accessKeyId: string): Record<string, string> {
  return /^[\x21-\x7e]+$/.test(accessKeyId) ? { AWSAccessKeyId: accessKeyId } : {};
}

function checkValidity(claim: PresignedClaim, time: { timeMs: number; nowMs: number }): void {
  if (time.timeMs - time.nowMs > maxSkewMs) {
    throw new AuthError('AccessDenied', 'Request is not valid yet', {
      'X-Amz-Date': claim.date,
      ServerTime: formatIso(time.nowMs),
    });
  }
  const expiresMs = time.timeMs + claim.expiresS * 1000;
  if (time.nowMs > expiresMs) {
    throw new AuthError('AccessDenied', 'Request has expired', {
      'X-Amz-Expires': String(claim.expiresS),
      Expires: formatIso(expiresMs),
      ServerTime: formatIso(time.nowMs),
    });
  }
}

/** Position of the query among the lines of a canonical request. */
const queryLine = 2;

/** Checks the signature and returns the signing key that it was made with. */
function checkSignature(
  request: SignedRequest,
  claim: SignatureClaim,
  signed: {
    credential: Credential;
    timestamp: string;
    contentSha256: string;
    headerInQuery?: AuthenticateOptions['headerInQuery'];
  },
): SigningKey {
  const lines = [
    request.method,
    canonicalPath(request.rawPath, claim.scope.service),
    canonicalQuery(request.rawQuery, { omitSignature: claim.form === 'query' }),
  ];
  for (const name of claim.signedHeaders) {
    const values =
      request.headers.get(name) ?? impliedHeader(name, request.headers) ?? signed.headerInQuery?.(name);
    if (values === undefined) {
      throw new AuthError('SignatureDoesNotMatch', `The signed header ${name} is missing from the request.`);
    }
    lines.push(canonicalHeader(name, values));
  }
  lines.push('', claim.signedHeaders.join(';'), signed.contentSha256);
  const textOf = (canonical: readonly string[]): string =>
    [algorithm, signed.timestamp, scopeText(claim.scope), sha256Hex(wireBytes(canonical.join('\n')))].join(
      '\n',
    );
  const stringToSign = textOf(lines);
  const signingKey = signingKeyFor(signed.credential, claim.scope);
  if (equalInConstantTime(signHex(signingKey, stringToSign), claim.signature)) return signingKey;
  // MinIO's library for Go doesn't sort the values of a parameter, and a watch names several events.
  if (request.method === 'GET' && request.rawQuery.includes('&events=')) {
    const query = canonicalQuery(request.rawQuery, {
      omitSignature: claim.form === 'query',
      unsorted: 'events',
    });
    if (equalInConstantTime(signHex(signingKey, textOf(lines.with(queryLine, query))), claim.signature))
      return signingKey;
  }
  throw wrongSignature({
    ...accessKeyDetail(claim.accessKeyId),
    StringToSign: stringToSign,
    CanonicalRequest: shownRequest(lines, claim),
  });
}

/** Headers that an error may repeat. Others can hold keys, or secrets that a browser or a proxy has added. */
const shownHeader =
  /^(?:host|date|range|expect|expires|cache-control|transfer-encoding|user-agent|(?:accept|content-|if-|amz-sdk-).*|x-amz-(?!security-token$|.*-key$).*)$/;

/** Returns the canonical request for an error, so that a developer can find the line that differs from the client's. */
function shownRequest(lines: readonly string[], { signedHeaders }: SignatureClaim): string {
  const firstHeaderLine = 3;
  const shown = lines.map((line, i) => {
    if (i === queryLine) return line.replace(/(?<=(?:^|&)x-amz-security-token=)[^&]*/gi, 'REDACTED');
    const name = signedHeaders[i - firstHeaderLine];
    return name === undefined || shownHeader.test(name) ? line : `${name}:REDACTED`;
  });
  return shown.join('\n');
}

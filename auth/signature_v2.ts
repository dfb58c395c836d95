import { createHmac } from 'node:crypto';
import { queryParameters, wireBytes } from './canonical.ts';
import type { Credential } from './credentials.ts';
import { AuthError, missingDate, wrongSignature } from './errors.ts';
import type { SignedRequest } from './request.ts';
import { equalInConstantTime } from './signature.ts';
import { formatIso, parseHttpDate } from './timestamp.ts';

/**
 * AWS Signature Version 2, with which boto3 and aws-cli presign URLs of objects by default in the regions that once
 * supported it. https://docs.aws.amazon.com/AmazonS3/latest/userguide/RESTAuthentication.html
 */

/**
 * Query parameters that this version signs. Others could be changed by whoever has a URL, so these must be all that select
 * an operation. The parameters of listings aren't among them.
 */
const signedParameters: ReadonlySet<string> = new Set([
  ...['acl', 'attributes', 'legal-hold', 'partNumber', 'restore', 'retention', 'select', 'select-type'],
  ...['tagging', 'torrent', 'uploadId', 'uploads', 'versionId', 'renameObject'],
  ...[
    'accelerate',
    'analytics',
    'cors',
    'delete',
    'encryption',
    'intelligent-tiering',
    'inventory',
    'lifecycle',
  ],
  ...['location', 'logging', 'metrics', 'notification', 'object-lock', 'ownershipControls', 'policy'],
  ...[
    'policyStatus',
    'publicAccessBlock',
    'replication',
    'requestPayment',
    'versioning',
    'versions',
    'website',
  ],
  ...['cache-control', 'content-disposition', 'content-encoding', 'content-language', 'content-type'].map(
    (name) => `response-${name}`,
  ),
  'response-expires',
]);

/** Returns whether the signature covers a query parameter. */
export function signsParameter(name: string): boolean {
  return signedParameters.has(name);
}

/** Signature of a presigned URL, not yet verified. */
interface OlderClaim {
  readonly accessKeyId: string;
  readonly signature: string;
  /** Time of the URL's end in seconds since 1970, as the client sent it. */
  readonly expires: string;
}

/**
 * Parses the signature parameters of a presigned URL.
 * @throws AuthError AccessDenied
 */
export function parseOlderPresigned(request: SignedRequest): OlderClaim {
  const parameters = queryParameters(request.rawQuery);
  const only = (wanted: string): string => {
    const [first, ...others] = parameters.filter(({ name }) => name === wanted);
    if (first !== undefined && first.value !== '' && others.length === 0) return first.value;
    throw new AuthError(
      'AccessDenied',
      'Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters, each once.',
    );
  };
  return { accessKeyId: only('AWSAccessKeyId'), signature: only('Signature'), expires: only('Expires') };
}

/**
 * Verifies a presigned URL.
 * @param options.hostedBucket bucket that the Host header names, if any
 * @throws AuthError AccessDenied if the URL is no longer valid, SignatureDoesNotMatch
 */
export function checkOlderPresigned(
  request: SignedRequest,
  claim: OlderClaim,
  options: {
    readonly credential: Credential;
    readonly nowMs: number;
    readonly hostedBucket: string | undefined;
  },
): void {
  const { expires, signature } = claim;
  if (!/^\d{1,12}$/.test(expires))
    throw new AuthError('AccessDenied', 'Invalid date (should be seconds since epoch)');
  checkOlderSignature(
    { ...request, headers: withQueryHeaders(request) },
    { signature, dateLine: expires },
    options,
  );
  const expiresMs = Number(expires) * 1000;
  if (options.nowMs > expiresMs) {
    throw new AuthError('AccessDenied', 'Request has expired', {
      Expires: formatIso(expiresMs),
      ServerTime: formatIso(options.nowMs),
    });
  }
}

/** Returns the signature of a text in base64. */
export function signOlder(credential: Credential, text: string): string {
  return createHmac('sha1', credential.secretAccessKey).update(wireBytes(text)).digest('base64');
}

/** Signature of an `Authorization` header, not yet verified. */
interface OlderHeaderClaim extends Pick<OlderClaim, 'accessKeyId' | 'signature'> {
  readonly timeMs: number;
  /** Fourth line of the signed text. It is empty if `x-amz-date`, which is signed as a header, gives the time. */
  readonly dateLine: string;
}

/**
 * Parses an `Authorization` header. Returns undefined unless it has the form of this version, `AWS KEY:SIGNATURE`.
 * @throws AuthError AccessDenied if the request has no valid time
 */
export function parseOlderHeader({ headers }: SignedRequest): OlderHeaderClaim | undefined {
  const valueOf = (name: string): string | undefined => headers.get(name)?.join().trim();
  const [, accessKeyId, signature] = /^AWS ([^\s:]{1,256}):(\S+)$/.exec(valueOf('authorization') ?? '') ?? [];
  if (accessKeyId === undefined || signature === undefined) return undefined;
  const amzDate = valueOf('x-amz-date');
  const dateLine = amzDate === undefined ? (valueOf('date') ?? '') : '';
  const timeMs = parseHttpDate(amzDate ?? dateLine);
  if (timeMs === undefined || timeMs < 0) throw missingDate();
  return { accessKeyId, signature, timeMs, dateLine };
}

/** @throws AuthError SignatureDoesNotMatch */
export function checkOlderSignature(
  request: SignedRequest,
  { signature, dateLine }: Pick<OlderHeaderClaim, 'signature' | 'dateLine'>,
  options: {
    readonly credential: Credential;
    readonly hostedBucket: string | undefined;
    readonly omitted?: readonly string[] | undefined;
  },
): void {
  const { credential, hostedBucket, omitted } = options;
  const path = hostedBucket === undefined ? request.rawPath : `/${hostedBucket}${request.rawPath}`;
  // botocore signs the path of a bucket with a slash at its end, which it doesn't send.
  const paths = /^\/[^/]+$/.test(path) ? [path, `${path}/`] : [path];
  const texts = paths.map((signedPath) => textToSign(request, dateLine, signedPath));
  if (omitted !== undefined) {
    const pairs = request.rawQuery.split('&').filter((pair) => !omitted.includes(pair.replace(/=$/, '')));
    texts.push(textToSign({ ...request, rawQuery: pairs.join('&') }, dateLine, path));
  }
  if (!texts.some((text) => equalInConstantTime(signOlder(credential, text), signature))) {
    const shown = (texts[0] ?? '').replace(/(?<=^x-amz-security-token:).*/m, 'REDACTED');
    throw wrongSignature({ StringToSign: shown });
  }
}

/** Clients put headers into the query of a presigned URL. A header that is sent as well replaces it. */
function withQueryHeaders(request: SignedRequest): SignedRequest['headers'] {
  const headers = new Map<string, readonly string[]>();
  for (const { name, value } of queryParameters(request.rawQuery)) {
    const header = name.toLowerCase();
    if (!isSignedHeader(header)) continue;
    if (headers.has(header) || /[\r\n:]/.test(header) || /[\r\n]/.test(value)) throw ambiguous(name);
    headers.set(header, [utf8Bytes(value)]);
  }
  return new Map([...headers, ...request.headers]);
}

function textToSign(request: SignedRequest, dateLine: string, path: string): string {
  const { headers } = request;
  const valueOf = (name: string): string => trimBlanks((headers.get(name) ?? []).join(','));
  const amz = [...headers].filter(([name]) => name.startsWith('x-amz-')).sort(([a], [b]) => (a < b ? -1 : 1));
  const signed = queryParameters(request.rawQuery)
    .filter(({ name }) => signsParameter(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, value }) => {
      const [, ...others] = value.split('&');
      if (others.some((pair) => signsParameter(pair.split('=')[0] ?? ''))) throw ambiguous(name);
      return value === '' ? name : `${name}=${utf8Bytes(value)}`;
    });
  return [
    request.method,
    valueOf('content-md5'),
    valueOf('content-type'),
    dateLine,
    ...amz.map(([name, values]) => `${name}:${values.map(trimBlanks).join(',')}`),
    signed.length === 0 ? path : `${path}?${signed.join('&')}`,
  ].join('\n');
}

function isSignedHeader(name: string): boolean {
  return name.startsWith('x-amz-') || name === 'content-md5' || name === 'content-type';
}

/**
 * This version signs values without escaping them. The holder of a URL could move one signed parameter into the value of
 * another, where it has no effect, and the signature would still fit.
 */
function ambiguous(name: string): AuthError {
  return new AuthError(
    'InvalidArgument',
    'Signature version 2 can not sign this parameter. Please use version 4.',
    {
      ArgumentName: name,
    },
  );
}

/** Returns one character for each byte of UTF-8, which is the form in which headers arrive. */
function utf8Bytes(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

/** Unlike `trim`, keeps the byte 0xA0, with which characters such as `à` end. */
function trimBlanks(bytes: string): string {
  return /[^ \t](?:.*[^ \t])?/s.exec(bytes)?.[0] ?? '';
}

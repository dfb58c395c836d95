/**
 * Signs S3 requests. It uses the verifier's canonical forms rather than `aws4`, which rewrites the target that it signs
 * and gets the signature wrong for header values that aren't ASCII.
 */
import { canonicalHeader, canonicalPath, canonicalQuery, wireBytes } from '../../auth/canonical.ts';
import type { Credential } from '../../auth/credentials.ts';
import {
  algorithm,
  scopeText,
  sha256Hex,
  signHex,
  signingKeyFor,
  type SigningScope,
} from '../../auth/signature.ts';
import { formatBasicIso } from '../../auth/timestamp.ts';
import { given } from '../../base/given.ts';
import { splitTarget } from '../http/target.ts';

const unsignedPayload = 'UNSIGNED-PAYLOAD';

export interface Signer {
  readonly credential: Pick<Credential, 'accessKeyId' | 'secretAccessKey'> & {
    readonly temporary?: { readonly token: string } | undefined;
  };
  readonly region: string;
  readonly nowMs: number;
  /** Default: `s3`. */
  readonly service?: string;
}

interface UnsignedRequest {
  readonly method: string;
  /** Path and query, percent-encoded. */
  readonly target: string;
  /** Headers with names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
}

/** Returns the headers of a request with a SigV4 signature that covers all of them. */
export function signedHeaders(request: UnsignedRequest, signer: Signer): Record<string, string> {
  const headers = {
    'x-amz-content-sha256': unsignedPayload,
    ...request.headers,
    'x-amz-date': formatBasicIso(signer.nowMs),
    ...given({ 'x-amz-security-token': signer.credential.temporary?.token }),
  };
  const fields = [
    `Credential=${credentialText(signer)}`,
    `SignedHeaders=${Object.keys(headers).sort().join(';')}`,
    `Signature=${signature({ ...request, headers }, signer)}`,
  ];
  return { ...headers, authorization: `${algorithm} ${fields.join(', ')}` };
}

/** Returns a presigned URL that reads `url`. */
export function presignedUrl(url: URL, signer: Signer & { readonly expiresSeconds: number }): string {
  const query = new URLSearchParams({
    ...Object.fromEntries(url.searchParams),
    'X-Amz-Algorithm': algorithm,
    'X-Amz-Credential': credentialText(signer),
    'X-Amz-Date': formatBasicIso(signer.nowMs),
    'X-Amz-Expires': String(signer.expiresSeconds),
    ...given({ 'X-Amz-Security-Token': signer.credential.temporary?.token }),
    'X-Amz-SignedHeaders': 'host',
  });
  const target = `${url.pathname}?${query.toString()}`;
  const signed = signature({ method: 'GET', target, headers: { host: url.host } }, signer);
  return `${url.origin}${target}&X-Amz-Signature=${signed}`;
}

function scopeOf({ nowMs, region, service = 's3' }: Signer): SigningScope {
  return { date: formatBasicIso(nowMs).slice(0, 8), region, service };
}

function credentialText(signer: Signer): string {
  return `${signer.credential.accessKeyId}/${scopeText(scopeOf(signer))}`;
}

function signature({ method, target, headers }: UnsignedRequest, signer: Signer): string {
  const { rawPath, rawQuery } = splitTarget(target);
  const scope = scopeOf(signer);
  const names = Object.keys(headers).sort();
  const canonical = [
    method,
    canonicalPath(rawPath, scope.service),
    canonicalQuery(rawQuery, { omitSignature: false }),
    ...names.map((name) => canonicalHeader(name, [headers[name] ?? ''])),
    '',
    names.join(';'),
    headers['x-amz-content-sha256'] ?? unsignedPayload,
  ].join('\n');
  const lines = [algorithm, formatBasicIso(signer.nowMs), scopeText(scope), sha256Hex(wireBytes(canonical))];
  return signHex(signingKeyFor(signer.credential, scope), lines.join('\n'));
}

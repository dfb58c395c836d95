import { isRoot, principalArn } from '../../auth/policy/identity.ts';
import type { Bucket } from '../../backend/backend.ts';
import type { Exchange } from '../exchange.ts';
import type { Query } from '../http/query.ts';
import { decodeHeaderText } from '../request/header_text.ts';
import { servedSettings } from '../settings/table.ts';
import type { AccessRecord } from './record.ts';

/**
 * Returns the access log records of a request for its bucket: one for the request itself, and one for each key of a
 * DeleteObjects.
 * @param answered.atMs time at which the request arrived, in milliseconds since 1970.
 */
export function recordsOf(
  exchange: Exchange,
  bucket: Bucket,
  answered: { readonly atMs: number; readonly durationMs: number },
): AccessRecord[] {
  const { headers, method, target, resource, answer } = exchange;
  const query =
    target.rawQuery === ''
      ? ''
      : `?${withoutSecrets(target.rawQuery, { isVerified: exchange.caller?.kind === 'signed' })}`;
  const record: AccessRecord = {
    ...commonFields(exchange, bucket, answered),
    operation: operationOf(exchange),
    key: exchange.access.form?.key ?? (resource?.key === '' ? undefined : resource?.key),
    request: `${method} ${target.rawPath}${query} HTTP/1.1`,
    status: exchange.status,
    errorCode: exchange.errorCode,
    sentBytes: exchange.sentBytes,
    objectBytes: objectBytes(exchange),
    durationMs: answered.durationMs,
    referer: refererOf(exchange),
    userAgent: text(headers.get('user-agent')),
    versionId: answer?.['x-amz-version-id'] ?? exchange.query?.get('versionId'),
  };
  const deletions = (exchange.access.deletions ?? []).map((deletion): AccessRecord => ({
    ...record,
    ...deletion,
    operation: 'BATCH.DELETE.OBJECT',
    request: undefined,
    sentBytes: undefined,
    objectBytes: undefined,
    durationMs: undefined,
  }));
  return [record, ...deletions];
}

/** Returns the record of a copy for the access log of the source's bucket, or undefined if the request isn't a copy. */
export function sourceRecord(
  exchange: Exchange,
  answered: { readonly atMs: number; readonly durationMs: number },
): { readonly bucket: Bucket; readonly record: AccessRecord } | undefined {
  const { source } = exchange.access;
  if (source === undefined) return undefined;
  const record: AccessRecord = {
    ...commonFields(exchange, source.bucket, answered),
    operation: `${operationOf(exchange)}_GET`,
    key: source.key,
    request: undefined,
    status: exchange.status,
    errorCode: exchange.errorCode,
    sentBytes: undefined,
    objectBytes: undefined,
    durationMs: undefined,
    referer: undefined,
    userAgent: text(exchange.headers.get('user-agent')),
    versionId: source.versionId,
  };
  return { bucket: source.bucket, record };
}

function commonFields(exchange: Exchange, bucket: Bucket, answered: { readonly atMs: number }) {
  const { answer, headers } = exchange;
  const caller = exchange.access.form?.caller ?? exchange.caller;
  const signed = caller?.kind === 'signed' ? caller : undefined;
  const requester =
    signed === undefined || isRoot(signed.credential) ? signed?.owner.id : principalArn(signed.credential);
  return {
    ownerId: bucket.owner.id,
    bucket: bucket.name,
    atMs: answered.atMs,
    remoteAddress: exchange.remoteAddress,
    requester,
    requestId: exchange.requestId,
    hostId: answer?.['x-amz-id-2'],
    signature: signed === undefined ? undefined : signatures[signed.version ?? 4],
    authentication:
      signed === undefined || signed.authType === 'POST' ? undefined : authentications[signed.authType],
    host: headers.get('host'),
    tls: exchange.tls,
    aclRequired: exchange.access.aclRequired === true,
  };
}

const signatures = { 2: 'SigV2', 4: 'SigV4' } as const;
const authentications = { 'REST-HEADER': 'AuthHeader', 'REST-QUERY-STRING': 'QueryString' } as const;

function text(header: string | undefined): string | undefined {
  return header === undefined ? undefined : decodeHeaderText(header);
}

/** Returns the address of the page with the link. It may be a presigned URL itself. */
function refererOf({ headers }: Exchange): string | undefined {
  const referer = text(headers.get('referer'));
  const at = referer?.indexOf('?') ?? -1;
  if (referer === undefined || at < 0) return referer;
  return `${referer.slice(0, at)}?${withoutSecrets(referer.slice(at + 1), { isVerified: false })}`;
}

const secretParameter =
  /^(?:x-amz-)?(?:signature|security-token|(?:copy-source-)?server-side-encryption-customer-key)$|password$|^webidentitytoken$/i;
const keyIdParameter = /^(?:x-amz-credential|awsaccesskeyid)$/i;

/**
 * Hides the signature, the session token and the client's own encryption keys, so that readers of the log can neither
 * use a presigned URL nor decrypt anything. An access key ID that wasn't verified may be a misplaced secret.
 * A call of IAM or STS reaches a bucket if the client's endpoint is wrong, so their secret parameters are hidden too.
 */
function withoutSecrets(rawQuery: string, { isVerified }: { readonly isVerified: boolean }): string {
  return rawQuery
    .split('&')
    .map((pair) => {
      const [name = ''] = pair.split('=');
      const plain = unescaped(name);
      return secretParameter.test(plain) || (!isVerified && keyIdParameter.test(plain))
        ? `${name}=REDACTED`
        : pair;
    })
    .join('&');
}

function unescaped(name: string): string {
  return name.replace(/%([0-9a-f]{2})/gi, (_, code: string) => String.fromCharCode(parseInt(code, 16)));
}

/** Returns the size of the object that was read or written, if the request or its answer tells it. */
function objectBytes(exchange: Exchange): number | undefined {
  const { answer, headers, operation, status } = exchange;
  if (status >= 300 || operation === undefined) return undefined;
  if (operation === 'GetObject' || operation === 'HeadObject' || operation === 'WebsiteGetObject') {
    const whole = /^bytes \d+-\d+\/(\d+)$/.exec(answer?.['content-range'] ?? '');
    return Number(whole?.[1] ?? answer?.['content-length'] ?? 0);
  }
  if (operation !== 'PutObject' && operation !== 'UploadPart') return undefined;
  return Number(headers.get('x-amz-decoded-content-length') ?? headers.get('content-length') ?? 0);
}

/** Operation names that can't be derived from method and resource. */
const names: Readonly<Record<string, string>> = {
  CopyObject: 'REST.COPY.OBJECT',
  RenameObject: 'REST.RENAME.OBJECT',
  UploadPart: 'REST.PUT.PART',
  UploadPartCopy: 'REST.COPY.PART',
  CreateMultipartUpload: 'REST.POST.UPLOADS',
  CompleteMultipartUpload: 'REST.POST.UPLOAD',
  AbortMultipartUpload: 'REST.DELETE.UPLOAD',
  ListParts: 'REST.GET.UPLOAD',
  ListMultipartUploads: 'REST.GET.UPLOADS',
  ListObjectVersions: 'REST.GET.BUCKETVERSIONS',
  DeleteObjects: 'REST.POST.MULTI_OBJECT_DELETE',
  GetObjectTagging: 'REST.GET.OBJECT_TAGGING',
  PutObjectTagging: 'REST.PUT.OBJECT_TAGGING',
  DeleteObjectTagging: 'REST.DELETE.OBJECT_TAGGING',
};

function operationOf(exchange: Exchange): string {
  const { operation, method, resource, query } = exchange;
  const named = operation === undefined ? undefined : names[operation];
  if (named !== undefined) return named;
  if (method === 'OPTIONS') return 'REST.OPTIONS.PREFLIGHT';
  if (resource?.control === true) return `REST.${method}.RESOURCE_TAGGING`;
  if (resource?.website === true) {
    return method === 'GET' || method === 'HEAD' ? `WEBSITE.${method}.OBJECT` : 'WEBSITE.INVALIDOPERATION';
  }
  const level = resource?.level === 'object' || operation === 'PostObject' ? 'OBJECT' : 'BUCKET';
  return `REST.${method}.${subresourceOf(query) ?? level}`;
}

/** Names that sub-resources have in operation names. */
const subresources: ReadonlyMap<string, string> = new Map([
  ...[
    ...['accelerate', 'analytics', 'intelligent-tiering', 'inventory', 'legal-hold', 'location', 'metrics'],
    ...['policyStatus', 'restore', 'retention'],
  ].map((name) => [name, upperCased(name)] as const),
  ['attributes', 'OBJECT_ATTRIBUTES'],
  ...servedSettings.map(
    ({ subresource, logName }) => [subresource, logName ?? upperCased(subresource)] as const,
  ),
]);

function upperCased(subresource: string): string {
  return subresource.replace(/-|(?=[A-Z])/g, '_').toUpperCase();
}

function subresourceOf(query: Query | undefined): string | undefined {
  for (const [name] of query?.entries() ?? []) if (subresources.has(name)) return subresources.get(name);
  return undefined;
}

/** Rewrites a request of MinIO's dialect into the one that means the same in AWS's. Access is decided on the result. */
import type { Bucket } from '../../backend/backend.ts';
import { REPLICA_HEADER } from '../../backend/replication/protocol.ts';
import { isOtherSite } from '../access/paired_sites.ts';
import { isPermitted } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call, Exchange, S3Env } from '../exchange.ts';
import { canCarryReplica } from '../replication/replica_request.ts';
import { parseCopySource } from '../request/copy_source.ts';
import { historyRequest } from '../request/history.ts';
import { firstKey, hasDotSegment, meantKey } from './key_names.ts';
import { refuseAsMinio } from './refusals.ts';

const creations: ReadonlySet<string> = new Set([
  'PutObject',
  'CopyObject',
  'RenameObject',
  'CreateMultipartUpload',
]);
const listActions = ['s3:ListBucket', 's3:ListBucketVersions'];
const sourceHeader = 'x-amz-copy-source';
const keyIdHeader = 'x-amz-server-side-encryption-aws-kms-key-id';

/** Returns whether s3d itself has worded the request: the console, the admin API, `apply`, or another store's replication. */
export function isOwnRequest({ caller, headers, operation = '' }: Exchange, env: S3Env['Bindings']): boolean {
  if (env.isSignedHere === true || env.translated !== undefined) return true;
  return (
    (caller !== undefined && isOtherSite(caller)) ||
    (headers.has(REPLICA_HEADER) && canCarryReplica(operation))
  );
}

/** @throws S3Error for what MinIO refuses */
export async function translateRequest(exchange: Exchange, asked: Call): Promise<Call> {
  const { resource } = exchange;
  if (
    resource === undefined ||
    resource.website === true ||
    asked.method === 'OPTIONS' ||
    isOtherSite(asked.caller)
  )
    return asked;
  const { keyNames, ignoredVersionId, kmsKeys } = asked.services.dialect();
  let call = asked;
  const isIgnored = call.query.get('versionId') === '' || call.operation.endsWith('ObjectAcl');
  if (ignoredVersionId && call.isOwn !== true && isIgnored)
    call = { ...call, query: call.query.without('versionId') };
  if (keyNames && resource.level === 'bucket' && call.isOwn !== true) await checkListedNames(call);
  if (keyNames && resource.level === 'object') {
    const key = await meantKey(call, { key: call.key, creates: creations.has(call.operation) });
    exchange.resource = { ...resource, key };
    call = { ...call, key };
    if (call.operation.includes('Copy') && call.isOwn !== true) call = await withMeantSource(call);
  }
  if (kmsKeys && call.headers.has(keyIdHeader)) call = await withKeyName(call);
  refuseAsMinio(call);
  return call;
}

/**
 * The console, replication and imports repeat key IDs that were stored in AWS's spelling. Any client can pass for one
 * of them, so the header is replaced, and policies see the key's name.
 */
async function withKeyName(call: Call): Promise<Call> {
  if (call.isOwn !== true && historyRequest(call).keepsHistory !== true) return call;
  const keyId = call.headers.get(keyIdHeader) ?? '';
  return withHeader(call, keyIdHeader, (await call.services.backend.kmsKeyName?.(keyId)) ?? keyId);
}

function withHeader(call: Call, name: string, value: string): Call {
  return { ...call, headers: call.headers.without([name]).withDefaults(new Map([[name, [value]]])) };
}

async function checkListedNames(call: Call): Promise<void> {
  for (const name of ['marker', 'key-marker', 'start-after', 'prefix']) {
    const text = call.query.get(name) ?? '';
    const hasDots = hasDotSegment(text);
    if (!hasDots && !(name === 'prefix' && text.includes('//'))) continue;
    const mayKnow = (bucket: Bucket): boolean =>
      text.startsWith(call.query.get('prefix') ?? '') &&
      listActions.some((action) => isPermitted(call, action, [bucket]));
    if ((await firstKey(call, { prefix: text, mayKnow })) === undefined)
      throw new S3Error(hasDots ? 'XMinioInvalidResourceName' : 'XMinioInvalidObjectName');
  }
}

/** Replaces the header, so that the operation and the conditions of policies see the same source. */
async function withMeantSource(call: Call): Promise<Call> {
  const text = (call.headers.get(sourceHeader) ?? '').replaceAll('+', '%2B').replace(/\?versionId=$/, '');
  const { bucket, key } = parseCopySource(text);
  // This is the one place where MinIO strips no slash, and takes no folder.
  const isExact = call.operation === 'UploadPartCopy';
  const meant = await meantKey({ ...call, bucket }, { key, isExact });
  if ((meant !== key || key.endsWith('/')) && isExact) throw new S3Error('XMinioInvalidObjectName');
  // Policies for MinIO compare the client's spelling, so only the surplus slashes are taken out.
  const source = meant === key ? text : text.replace(/(\/|%2f)(?:\/|%2f)+/gi, '$1');
  return withHeader(call, sourceHeader, source);
}

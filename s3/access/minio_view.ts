/**
 * The values that MinIO gives condition keys. It takes them from the request's headers and parameters, whatever the request
 * does. A request must be allowed with these values and with the true ones: the first keep s3d from allowing more than
 * MinIO, and the second keep a client from meeting a condition with a header that has no effect.
 */
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { minioValues } from '../../auth/policy/minio/key_values.ts';
import type { AccessCall } from '../exchange.ts';

const headerKey = /^s3:x-amz-(?:copy-source|metadata-directive|storage-class|server-side-encryption)/;
/** Operations for which MinIO reads no tags from an object or an upload. */
const withoutStoredTags = /^(?:CopyObject|UploadPart|CompleteMultipartUpload|GetObjectAttributes)/;

/** Returns the true values and MinIO's. */
export function withMinioView(call: AccessCall, values: ConditionValues): [ConditionValues, ConditionValues] {
  // Policies for MinIO spell the source of a copy as their clients do, with or without a slash.
  const own: ConditionValues = (key) =>
    key === 's3:x-amz-copy-source' ? values(key)?.flatMap((path) => [path, `/${path}`]) : values(key);
  return [own, (key) => seenByMinio(call, key, values)];
}

function seenByMinio(
  { headers, query, operation }: AccessCall,
  key: string,
  values: ConditionValues,
): ReturnType<ConditionValues> {
  const name = key.slice('s3:'.length);
  if (headerKey.test(key)) return listOf(headers.get(name));
  if (key.startsWith('s3:object-lock-') && operation !== 'PutObjectRetention')
    return listOf(headers.get(`x-amz-${name}`));
  if (/^s3:(?:prefix|delimiter|max-keys)$/.test(key)) return values(key) ?? listOf(query.get(name));
  if (key === 's3:versionid' && operation === 'DeleteObjects') return undefined;
  if (key === 's3:versionid') {
    const ofSource = /\?versionId=([^&]+)/.exec(headers.get('x-amz-copy-source') ?? '')?.[1];
    return values(key) ?? listOf(query.get('versionId') ?? ofSource);
  }
  if (!/^(?:minio:\w+objecttag|s3:requestobjecttagkeys$)/.test(key) || !withoutStoredTags.test(operation))
    return values(key);
  const tags = [...new URLSearchParams(headers.get('x-amz-tagging'))];
  return key.startsWith('s3:')
    ? tags.map(([tag]) => tag)
    : minioValues({ objectTags: tags, newObjectTags: tags }, key);
}

function listOf(value: string | undefined): string[] | undefined {
  return value === undefined ? undefined : [value];
}

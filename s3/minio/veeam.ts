/** The two files of Veeam's Smart Object Storage API (SOSAPI), which every bucket seems to have. */
import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { Bucket, HeadObjectRequest, ObjectRead } from '../../backend/backend.ts';
import { rangeOf } from '../../backend/engine/content/ranges.ts';
import { checkReadPreconditions } from '../../backend/engine/objects/preconditions.ts';
import { countedBytes, quotaOf } from '../../backend/quotas/quota.ts';
import { given } from '../../base/given.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import type { Operation } from '../operation.ts';
import { answeredBytes, isPartial, objectHeaders } from '../request/object_headers.ts';
import { readObject, responseOverrides } from '../request/read_request.ts';
import { element, parent, xmlDeclaration } from '../xml/write.ts';

type Write = (call: Call, bucket: Bucket) => Promise<string> | string;

const folder = '.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c';
const files = new Map<string, Write>([
  [`${folder}/system.xml`, systemXml],
  [`${folder}/capacity.xml`, capacityXml],
]);

/** Returns what answers the request, if it reads one of the files. */
export function veeamFile(call: Call): Operation['handle'] | undefined {
  const { operation, services, query } = call;
  const write = services.dialect().veeamFiles && call.isOwn !== true ? files.get(call.key) : undefined;
  if (
    write === undefined ||
    query.has('versionId') ||
    (operation !== 'GetObject' && operation !== 'HeadObject')
  )
    return undefined;
  return async () => {
    const overrides = responseOverrides(call);
    const file = await readObject(call, (request) => readFile(call, { request, write }));
    const sizeBytes = answeredBytes(file);
    return {
      status: isPartial(file) ? 206 : 200,
      headers: {
        ...objectHeaders(file, { checksum: false, part: false }),
        ...overrides,
        'content-length': String(sizeBytes),
      },
      ...(operation === 'GetObject' ? { body: { stream: file.body, sizeBytes } } : {}),
    };
  };
}

async function readFile(
  call: Call,
  { request, write }: { readonly request: HeadObjectRequest; readonly write: Write },
): Promise<ObjectRead> {
  const { key, services } = call;
  const bucket = await services.backend.headBucket({
    ...request,
    authorize: (found) => request.authorize(found, { key, owner: found.owner, versionId: 'null' }),
  });
  const bytes = Buffer.from(xmlDeclaration + (await write(call, bucket)));
  const [etag, mtimeMs, sizeBytes] = [hash('md5', bytes), services.clock(), bytes.length];
  checkReadPreconditions(request.preconditions, { etag, mtimeMs });
  const range = rangeOf(request, { sizeBytes });
  return {
    key,
    etag,
    sizeBytes,
    lastModifiedMs: mtimeMs,
    storageClass: 'STANDARD',
    metadata: { system: { contentType: 'application/xml' }, user: {} },
    body: Readable.from([bytes.subarray(range?.start, range && range.end + 1)]),
    ...given({ range }),
  };
}

function systemXml(): string {
  return parent(
    'SystemInfo',
    element('ProtocolVersion', '"1.0"'),
    element('ModelName', '"s3d"'),
    parent(
      'ProtocolCapabilities',
      element('CapacityInfo', true),
      element('UploadSessions', false),
      element('IAMSTS', false),
    ),
    parent('SystemRecommendations', element('KbBlockSize', 4096)),
  );
}

/** Veeam places backups by `Available`, so that is never more than the disks have, whatever the quota allows. */
async function capacityXml({ services }: Call, bucket: Bucket): Promise<string> {
  const space = await services.bucketSpace?.(bucket.name);
  if (space === undefined)
    throw new S3Error('ServiceUnavailable', 'The capacity is not known now. Please try again.');
  const quota = quotaOf(bucket.settings.get('quota') ?? '{}');
  const { maxBytes } = quota;
  const takenBytes = countedBytes(quota, { bytes: space.usedBytes, uploadBytes: space.uploadBytes });
  return parent(
    'CapacityInfo',
    element('Capacity', maxBytes ?? space.sizeBytes),
    element('Available', Math.max(0, Math.min(space.freeBytes, (maxBytes ?? Infinity) - takenBytes))),
    element('Used', space.usedBytes),
  );
}

import { given } from '../../../base/given.ts';
import type { DeleteObjectRequest, ObjectDeleted } from '../../../backend/backend.ts';
import { authorize, authorizeAnyPart, authorizeConditional } from '../../authorization.ts';
import { errorTable, isRefusal, refusalOf, S3Error, type Refusal } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { quoted } from '../../request/object_headers.ts';
import { originOf } from '../../request/origin.ts';
import { parseETags } from '../../http/headers.ts';
import { httpDate } from '../../request/preconditions.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { checkKey } from '../../resource.ts';
import { readDocument } from '../../xml/documents.ts';
import { malformedXml, type XmlElement } from '../../xml/read.ts';
import { element, parent, root } from '../../xml/write.ts';
import { bypass } from './object_lock.ts';
import { wireCode } from '../../error_reply.ts';
import { meantKey, sparingTwin } from '../../dialect/key_names.ts';
import { minioError } from '../../dialect/error_codes.ts';

/** Maximum size of the request's XML: enough for 1,000 keys of 1,024 bytes, some of them escaped. */
const maxXmlBytes = 2 * 1024 ** 2;
const maxKeys = 1000;

interface Target {
  readonly key: string;
  readonly versionId?: string;
  readonly preconditions?: NonNullable<DeleteObjectRequest['preconditions']>;
}

type Outcome = { readonly deleted: ObjectDeleted } | { readonly refusal: Refusal; readonly code: string };

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjects.html */
export const deleteObjects: Operation = {
  name: 'DeleteObjects',
  async handle(call) {
    // Each key is authorized separately below. This check only refuses callers who can't delete any key, and what no key
    // of the bucket allows.
    await call.services.backend.headBucket({
      bucket: call.bucket,
      authorize: authorizeAnyPart(call, 's3:DeleteObject'),
      signal: call.signal,
    });
    const request = readDocument(
      await readXmlBody(call, { maxBytes: maxXmlBytes, digestRequired: true }),
      'Delete',
    );
    const targets = request.all('Object').map(readTarget);
    if (targets.length === 0 || targets.length > maxKeys) {
      throw malformedXml(`Delete must have 1 to ${maxKeys} Objects`);
    }
    const quiet = request.text('Quiet')?.trim().toLowerCase() === 'true';
    const outcomes = await deleteAll(call, targets);
    // A limit refuses all keys or none. Clients repeat a request that fails as a whole, but not the keys in an answer.
    call.access.rates?.throwIfRefused();
    call.access.deletions = targets.map((target, at) => noteOf(target, outcomes[at]));
    const items = targets.map((target, at) => outcomeElement(target, outcomes[at], quiet));
    return xmlReply(root('DeleteResult', ...items));
  },
};

/**
 * Parses one `<Object>`. An unknown element may be a condition or the version to delete, so it makes the whole request
 * fail before anything is deleted.
 */
function readTarget(object: XmlElement): Target {
  const eTag = object.text('ETag');
  const timeText = object.text('LastModifiedTime');
  const lastModifiedMs = httpDate(timeText);
  const sizeText = object.text('Size');
  if (timeText !== undefined && lastModifiedMs === undefined) {
    throw malformedXml(`'${timeText.slice(0, 64)}' is no date`);
  }
  if (sizeText !== undefined && !/^\d{1,15}$/.test(sizeText)) throw new S3Error('MalformedXML');
  const conditional = eTag !== undefined || lastModifiedMs !== undefined || sizeText !== undefined;
  const versionId = object.text('VersionId');
  return {
    key: object.requiredText('Key'),
    ...given({ versionId: versionId === '' ? undefined : versionId }),
    ...(conditional
      ? {
          preconditions: {
            ...given({
              ifMatch: eTag === undefined ? undefined : parseETags(eTag),
              lastModifiedMs,
              sizeBytes: sizeText === undefined ? undefined : Number(sizeText),
            }),
          },
        }
      : {}),
  };
}

/** Returns the outcomes in the order of the targets, whose keys it replaces by those that they mean. */
async function deleteAll(call: Call, targets: Target[]): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const valid: { readonly at: number; readonly request: DeleteObjectRequest }[] = [];
  for (const [at, target] of targets.entries()) {
    try {
      if (target.key === '') throw new S3Error('MalformedXML');
      checkKey(target.key);
      const meant = { ...target, key: await meantKey(call, target) };
      targets[at] = meant;
      const request = requestOf(call, meant);
      valid.push({ at, request: { ...request, authorize: await sparingTwin(call, request) } });
    } catch (error) {
      outcomes[at] = refused(call, { key: target.key, error });
    }
  }
  const results = await call.services.backend.deleteObjects(valid.map(({ request }) => request));
  for (const [index, { at, request }] of valid.entries()) {
    const result = results[index];
    outcomes[at] =
      result?.status === 'fulfilled'
        ? { deleted: result.value }
        : refused(call, { key: request.key, error: result?.reason });
  }
  return outcomes;
}

function requestOf(call: Call, target: Target): DeleteObjectRequest {
  const { key, versionId, preconditions } = target;
  const subject = { key, versionId, ifMatch: preconditions?.ifMatch?.map(quoted).join(', ') };
  const action = versionId === undefined ? 's3:DeleteObject' : 's3:DeleteObjectVersion';
  const mayDelete = authorize(call, action, subject);
  return {
    bucket: call.bucket,
    ...target,
    ...bypass(call, subject),
    authorize: authorizeConditional(call, mayDelete, { preconditions, subject }),
    origin: originOf(call),
    signal: call.signal,
  };
}

function refused(call: Call, { key, error }: { readonly key: string; readonly error: unknown }): Outcome {
  if (!isRefusal(error)) {
    call.services.logger.error(
      { requestId: call.requestId, key, err: error },
      'could not delete an object: unexpected error',
    );
  }
  const refusal = refusalOf(error);
  return { refusal, code: minioError(refusal, call)?.[1] ?? wireCode(refusal.code) };
}

function noteOf(target: Target, outcome: Outcome | undefined) {
  const { key, versionId } = target;
  if (outcome === undefined || !('refusal' in outcome)) {
    const made = outcome?.deleted.versionId;
    return { key, versionId: versionId ?? made, status: 204, errorCode: undefined };
  }
  const { code } = outcome.refusal;
  return { key, versionId, status: errorTable[code].status, errorCode: wireCode(code) };
}

function outcomeElement(target: Target, outcome: Outcome | undefined, quiet: boolean): string {
  if (outcome === undefined) throw new Error('A deletion has no outcome.');
  const { key, versionId } = target;
  if ('refusal' in outcome) {
    return parent(
      'Error',
      element('Key', key),
      element('VersionId', versionId),
      element('Code', outcome.code),
      element('Message', outcome.refusal.message),
    );
  }
  if (quiet) return '';
  const { deleted } = outcome;
  return parent(
    'Deleted',
    element('Key', key),
    element('VersionId', versionId),
    deleted.deleteMarker === true
      ? element('DeleteMarker', true) + element('DeleteMarkerVersionId', deleted.versionId)
      : '',
  );
}

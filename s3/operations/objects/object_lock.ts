import { given } from '../../../base/given.ts';
import type { Authorize, Bucket, ObjectLock, Retention } from '../../../backend/backend.ts';
import { lockConfigurationOf } from '../../../backend/object_lock_configuration.ts';
import { authorize, readingObject, type AccessSubject } from '../../authorization.ts';
import { refusedArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply, xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { asksForBypass, parseMode, parseUntil } from '../../request/object_lock.ts';
import { versionId } from '../../request/parameters.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import { malformedXml } from '../../xml/read.ts';
import { element, root } from '../../xml/write.ts';
import { noEventHolds } from '../../request/unsupported.ts';
import { keyless } from '../../request/encryption.ts';

const maxXmlBytes = 64 * 1024;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectRetention.html */
export const putObjectRetention: Operation = {
  name: 'PutObjectRetention',
  async handle(call) {
    const retention = readRetention(await readXmlBody(call, { maxBytes: maxXmlBytes }));
    const subject = retention === 'none' ? {} : { requestLock: { retention } };
    await call.services.backend.updateObject({
      ...requestOf(call, 's3:PutObjectRetention', subject),
      retention,
      ...bypass(call, subject),
    });
    return emptyReply(200);
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectRetention.html */
export const getObjectRetention: Operation = {
  name: 'GetObjectRetention',
  async handle(call) {
    const { retention } = await readLock(call, 's3:GetObjectRetention');
    if (retention === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
    return xmlReply(
      root(
        'Retention',
        element('Mode', retention.mode),
        element('RetainUntilDate', new Date(retention.untilMs).toISOString()),
      ),
    );
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLegalHold.html */
export const putObjectLegalHold: Operation = {
  name: 'PutObjectLegalHold',
  async handle(call) {
    const xml = readDocument(await readXmlBody(call, { maxBytes: maxXmlBytes }), 'LegalHold');
    const status = xml.requiredText('Status').trim();
    if (status !== 'ON' && status !== 'OFF') throw new S3Error('MalformedXML');
    const legalHold = status === 'ON';
    await call.services.backend.updateObject({
      ...requestOf(call, 's3:PutObjectLegalHold', { requestLock: { legalHold } }),
      legalHold,
    });
    return emptyReply(200);
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectLegalHold.html */
export const getObjectLegalHold: Operation = {
  name: 'GetObjectLegalHold',
  async handle(call) {
    const { legalHold } = await readLock(call, 's3:GetObjectLegalHold');
    if (legalHold === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
    return xmlReply(root('LegalHold', element('Status', legalHold ? 'ON' : 'OFF')));
  },
};

/**
 * Returns the permission check for bypassing GOVERNANCE retention, if the request asks for that.
 * @param subject the object and the new lock, where the request has them in its body.
 */
export function bypass(call: Call, subject: AccessSubject = {}) {
  return given({
    bypassGovernance: asksForBypass(call.headers)
      ? authorize(call, 's3:BypassGovernanceRetention', subject)
      : undefined,
  });
}

/**
 * Adds to the check of a delete that only buckets with object lock can bypass it. Otherwise a client that believes its
 * objects are locked wouldn't learn that they aren't. DeleteObjects doesn't check this, because programs that empty buckets
 * send the header to all of them.
 */
export function checkingBypass(call: Call, check: Authorize): Authorize {
  if (!asksForBypass(call.headers) || call.services.dialect().idleBypass) return check;
  return (bucket, object, upload) => {
    check(bucket, object, upload);
    if (lockConfigurationOf(bucket) !== undefined) return;
    const header = 'x-amz-bypass-governance-retention';
    throw refusedArgument(header, `${header} is only applicable to Object Lock enabled buckets`);
  };
}

/** Parses a `<Retention>` document. An empty one removes the retention. */
function readRetention(xml: Uint8Array): Retention | 'none' {
  const document = readDocument(xml, 'Retention');
  if ((document.text('EventHold')?.trim() ?? 'OFF') !== 'OFF') throw noEventHolds('EventHold');
  if (document.names.includes('EventHoldDuration')) throw noEventHolds('EventHoldDuration');
  if (document.names.length === 0) return 'none';
  const modeText = document.text('Mode')?.trim();
  const untilText = document.text('RetainUntilDate')?.trim();
  const mode = parseMode(modeText ?? '');
  const untilMs = parseUntil(untilText ?? '');
  if (mode === undefined) throw malformedXml('Mode must be GOVERNANCE or COMPLIANCE');
  if (untilMs === undefined) throw malformedXml(`'${(untilText ?? '').slice(0, 64)}' is no time in ISO 8601`);
  return { mode, untilMs };
}

async function readLock(call: Call, action: string): Promise<ObjectLock> {
  let found: Bucket | undefined;
  const { lock = {} } = await readingObject(call, [action], (check) =>
    call.services.backend.headObject({
      ...keyless,
      ...requestOf(call, action),
      authorize: (bucket, object) => {
        check(bucket, object);
        found = bucket;
      },
    }),
  );
  if (found === undefined) throw new Error('The backend answered without asking for authorization.');
  if (lockConfigurationOf(found) === undefined) {
    throw new S3Error('InvalidRequest', 'Bucket is missing Object Lock Configuration');
  }
  return lock;
}

function requestOf(call: Call, action: string, subject: AccessSubject = {}) {
  return {
    bucket: call.bucket,
    key: call.key,
    authorize: authorize(call, action, subject),
    signal: call.signal,
    ...given({ versionId: versionId(call.query) }),
  };
}

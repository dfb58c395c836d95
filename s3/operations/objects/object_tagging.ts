import { given } from '../../../base/given.ts';
import type { Authorize, Tags } from '../../../backend/backend.ts';
import { authorize, readingObject } from '../../authorization.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply, xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest } from '../../replication/replica_request.ts';
import { versionId } from '../../request/parameters.ts';
import { maxObjectTags, readTagging, taggingXml } from '../../request/tags.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import { checkTaggerAsMinio, checkTagsAsMinio } from '../../dialect/refusals.ts';
import { KEYLESS_READ_HEADER } from '../../../backend/replication/ciphertext_protocol.ts';
import { keyless } from '../../request/encryption.ts';

const maxXmlBytes = 64 * 1024;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectTagging.html */
export const getObjectTagging: Operation = {
  name: 'GetObjectTagging',
  async handle(call) {
    const action = versionId(call.query) === undefined ? 's3:GetObjectTagging' : 's3:GetObjectVersionTagging';
    const withoutKey = call.headers.has(KEYLESS_READ_HEADER) ? keyless : {};
    const object = await readingObject(call, [action], (check) =>
      call.services.backend.headObject({ ...requestOf(call, 'Get'), ...withoutKey, authorize: check }),
    );
    return xmlReply(taggingXml(object.tags ?? []), {
      headers: { ...given({ 'x-amz-version-id': object.versionId }) },
    });
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectTagging.html */
export const putObjectTagging: Operation = {
  name: 'PutObjectTagging',
  async handle(call) {
    const xml = await readXmlBody(call, { maxBytes: maxXmlBytes });
    const tags = readTagging(readDocument(xml, 'Tagging'), { maxTags: maxObjectTags });
    checkTagsAsMinio(call, tags);
    return emptyReply(200, await update(call, 'Put', tags));
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjectTagging.html */
export const deleteObjectTagging: Operation = {
  name: 'DeleteObjectTagging',
  async handle(call) {
    return emptyReply(204, await update(call, 'Delete', new Map()));
  },
};

async function update(call: Call, verb: 'Put' | 'Delete', tags: Tags): Promise<Record<string, string>> {
  const asked = requestOf(call, verb, tags);
  const check: Authorize = (bucket, object, upload) => {
    asked.authorize(bucket, object, upload);
    checkTaggerAsMinio(call, verb === 'Put' ? tags : object?.tags);
  };
  const request = { ...asked, authorize: check, tags };
  const replica = replicaRequest(call, request);
  // A replica's lock travels with its tags, and its source may have shortened a retention.
  const bypassGovernance =
    replica && authorize(call, 's3:BypassGovernanceRetention', { requestLock: replica.foreign.lock });
  const updated = await call.services.backend.updateObject({
    ...request,
    ...replica,
    ...given({ bypassGovernance }),
  });
  return { ...given({ 'x-amz-version-id': updated.versionId }) };
}

function requestOf(call: Call, verb: 'Get' | 'Put' | 'Delete', requestTags?: Tags) {
  const version = versionId(call.query);
  const action = version === undefined ? `s3:${verb}ObjectTagging` : `s3:${verb}ObjectVersionTagging`;
  return {
    bucket: call.bucket,
    key: call.key,
    authorize: authorize(call, action, given({ requestTags })),
    signal: call.signal,
    ...given({ versionId: version }),
  };
}

import type { Authorize } from '../../../backend/backend.ts';
import { ACCESS_HEADER, accessDigest, WITHDRAWN_HEADER } from '../../../backend/replication/site_protocol.ts';
import { isOtherSite } from '../../access/paired_sites.ts';
import { answeredBytes, isPartial, objectHeaders } from '../../request/object_headers.ts';
import type { Operation } from '../../operation.ts';
import { encryptionHeaders } from '../../request/encryption.ts';
import { readObject, responseOverrides } from '../../request/read_request.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_HeadObject.html */
export const headObject: Operation = {
  name: 'HeadObject',
  async handle(call) {
    const overrides = responseOverrides(call);
    const access: Record<string, string> = {};
    const object = await readObject(call, (request) => {
      if (!isOtherSite(call.caller)) return call.services.backend.headObject(request);
      const authorize: Authorize = (bucket, found) => {
        request.authorize(bucket, found);
        if (found !== undefined) access[ACCESS_HEADER] = accessDigest(found);
      };
      return call.services.backend.headObject({ ...request, authorize });
    });
    if (isOtherSite(call.caller) && object.isWithdrawn === true) access[WITHDRAWN_HEADER] = 'true';
    const headers = objectHeaders(object, {
      checksum: call.headers.get('x-amz-checksum-mode')?.toUpperCase() === 'ENABLED',
      part: call.query.has('partNumber'),
    });
    Object.assign(headers, encryptionHeaders(object.encryption, call), overrides, access);
    headers['content-length'] = String(answeredBytes(object));
    return { status: isPartial(object) ? 206 : 200, headers };
  },
};

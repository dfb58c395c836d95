import { answeredBytes, isPartial, objectHeaders } from '../../request/object_headers.ts';
import type { Operation } from '../../operation.ts';
import { encryptionHeaders } from '../../request/encryption.ts';
import { readObject, responseOverrides } from '../../request/read_request.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html */
export const getObject: Operation = {
  name: 'GetObject',
  async handle(call) {
    // This may refuse the request, so it runs before the object is opened. Otherwise the object would stay open.
    const overrides = responseOverrides(call);
    const object = await readObject(call, (request) => call.services.backend.getObject(request));
    const headers = objectHeaders(object, {
      checksum: call.headers.get('x-amz-checksum-mode')?.toUpperCase() === 'ENABLED',
      part: call.query.has('partNumber'),
    });
    Object.assign(headers, encryptionHeaders(object.encryption, call), overrides);
    return {
      status: isPartial(object) ? 206 : 200,
      headers,
      body: { stream: object.body, sizeBytes: answeredBytes(object) },
    };
  },
};

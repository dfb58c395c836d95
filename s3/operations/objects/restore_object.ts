import { given } from '../../../base/given.ts';
import { readingObject } from '../../authorization.ts';
import { S3Error } from '../../errors.ts';
import type { Operation } from '../../operation.ts';
import { versionId } from '../../request/parameters.ts';
import { keyless } from '../../request/encryption.ts';

/**
 * Answers as S3 does for an object that isn't archived, because no object is: the storage classes for archives are
 * refused. Backup programs restore objects as a precaution and expect this error.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_RestoreObject.html
 */
export const restoreObject: Operation = {
  name: 'RestoreObject',
  async handle(call) {
    const { storageClass } = await readingObject(call, ['s3:RestoreObject'], (authorize) =>
      call.services.backend.headObject({
        ...keyless,
        bucket: call.bucket,
        key: call.key,
        authorize,
        signal: call.signal,
        ...given({ versionId: versionId(call.query) }),
      }),
    );
    throw new S3Error('InvalidObjectState', '', { StorageClass: storageClass });
  },
};

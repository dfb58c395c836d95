import type { Credential } from '../../auth/credentials.ts';
import type { Authorize } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import type { S3App } from '../../s3/app.ts';
import { overriding, type S3Caller } from './s3_calls.ts';

/**
 * Returns the caller that stands for whoever wrote the config. Bucket policies don't bind it: it has no address and no
 * key, so a declared policy that admits only some of these would shut it out at the next start.
 */
export function configCaller(s3: S3App, account: Pick<Credential, 'accountId' | 'displayName'>): S3Caller {
  const policy = [{ bucket: '*', actions: ['s3:*'] }];
  const credential = { ...account, accessKeyId: '(config)', secretAccessKey: '', admin: true, policy };
  const authorize: Authorize = ({ owner }) => {
    if (owner.id !== account.accountId)
      throw new BackendError('AccessDenied', 'the bucket belongs to another account');
  };
  return {
    s3,
    credential,
    client: { address: undefined, scheme: 'https', tls: undefined },
    services: ({ backend, ...usual }) => ({
      ...usual,
      credentials: { find: async () => credential },
      backend: overriding(backend, {
        headBucket: (request) => backend.headBucket({ ...request, authorize }),
        updateBucketSettings: (request) => backend.updateBucketSettings({ ...request, authorize }),
      }),
    }),
  };
}

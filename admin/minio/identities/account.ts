import { setImmediate } from 'node:timers/promises';
import { shownRights, type Credential } from '../../../auth/credentials.ts';
import { ownKeysPolicyName } from '../../../iam/minio/own_keys.ts';
import { allBuckets, amountReader } from '../../account/bucket_routes.ts';
import { CallerRights } from '../../account/caller_rights.ts';
import type { MinioCall } from '../call.ts';
import { unsupported } from '../refusals.ts';
import type { MinioRoute } from '../route.ts';
import { timeOf, unlessEmpty } from './entities.ts';
import { joinedPolicy } from './key_terms.ts';

export const accountRoutes: readonly MinioRoute[] = [
  { method: 'GET', path: 'accountinfo', action: 'admin:AccountInfo', needs: 'nothing', handle: accountInfo },
];

/** Tells callers their policy, and the buckets of their account in which they may list or write anything. */
async function accountInfo({ options, request, credential, query }: MinioCall): Promise<object> {
  if (query.get('prefix-usage') === 'true')
    throw unsupported("This is s3d. For the usage of prefixes, use 's3d admin bucket du'");
  const owner = { id: credential.accountId, displayName: credential.displayName };
  const headers = new Map(request.headers);
  const asker = {
    ...{ credential, owner, signedAtMs: undefined, method: request.method },
    client: {
      address: request.client,
      claimedAddresses: request.claimedAddresses,
      scheme: request.isSecure ? 'https' : 'http',
      tls: request.tls,
    } as const,
    header: (name: string) => headers.get(name)?.[0],
  };
  const amounts = await amountReader(options)();
  const buckets = [];
  for await (const bucket of allBuckets(options.backend, { owner, after: undefined })) {
    if (bucket.owner.id !== owner.id) continue;
    const rights = new CallerRights(asker, options);
    const access = {
      read: rights.allows('s3:ListBucket', bucket),
      write: rights.allows('s3:PutObject', bucket, { key: '*' }),
    };
    const { bytes: size = 0, versions: objects = 0 } =
      (access.read ? amounts.get(bucket.name) : undefined) ?? {};
    if (access.read || access.write)
      buckets.push({ name: bucket.name, size, objects, created: timeOf(bucket.createdMs), access });
    await setImmediate();
  }
  const isOfConfig = options.access?.configured.some(
    ({ accessKeyId }) => accessKeyId === credential.accessKeyId,
  );
  return {
    AccountName: isOfConfig === true ? credential.accessKeyId : credential.displayName,
    Policy: effectivePolicy(shownRights(credential)),
    Buckets: unlessEmpty(buckets) ?? null,
  };
}

/** Returns the grants and policies of a user as one policy, without the one that stands for MinIO's own rule. */
export function effectivePolicy({ policy, policies = [] }: Pick<Credential, 'policy' | 'policies'>): object {
  const shown = policies.filter(({ source }) => !source.startsWith(`inline policy '${ownKeysPolicyName}'`));
  return joinedPolicy([policy, ...shown.map(({ rights }) => rights)]);
}

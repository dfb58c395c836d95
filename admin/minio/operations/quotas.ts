import { z } from 'zod';
import type { Bucket } from '../../../backend/backend.ts';
import { changeQuota, describeLimits } from '../../buckets/quota_routes.ts';
import type { AdminOptions } from '../../options.ts';
import { unsupported } from '../refusals.ts';

const amount = z.int().min(0).default(0);

/** mc and Python send the bytes in `quota`, Terraform in `size`. */
export const quotaBody = z.object({
  quota: amount,
  size: amount,
  rate: amount,
  requests: amount,
  quotatype: z.string().default(''),
});

/** Sets or removes the limit of bytes. A limit of objects, which MinIO doesn't have, stays, and so does whether uploads count. */
export async function setQuota(
  { backend }: AdminOptions,
  {
    bucket,
    quota,
    size,
    rate,
    requests,
    quotatype,
  }: z.output<typeof quotaBody> & { readonly bucket: string },
): Promise<void> {
  if (rate > 0 || requests > 0 || !['', 'hard'].includes(quotatype))
    throw unsupported("s3d has only hard quotas for a bucket's size, and none for its traffic");
  const maxBytes = size || quota;
  await changeQuota(backend, {
    bucket,
    change: ({ maxBytes: _before, ...others }) => (maxBytes === 0 ? others : { ...others, maxBytes }),
  });
}

export function getQuota(bucket: Bucket): object {
  const { max_bytes: bytes } = describeLimits(bucket);
  const quotatype = bytes === null ? undefined : 'hard';
  return { quota: bytes ?? 0, size: bytes ?? 0, rate: 0, requests: 0, quotatype };
}

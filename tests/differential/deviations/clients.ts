import type { Predicates } from './difference.ts';

export const clients: Predicates = {
  unsignedSubresources: ({ step, s3d }) =>
    step.signing.endsWith('v2') &&
    s3d === '403 SignatureDoesNotMatch' &&
    /Attributes|ObjectLock|Replication|PolicyStatus|Accelerate|PublicAccessBlock|OwnershipControls/.test(
      step.operation,
    ),
};

import type { Subject } from './row.ts';

export const clients = {
  title: "MinIO's clients",
  differences: {
    signatureV2: {
      request: 'A request with signature version 2',
      aws: 'Only forms and presigned URLs are accepted, unless `signature_v2` is set',
      minio: 'All are accepted, unless `signature_v2` is set',
    },
  },
  deviations: {},
} satisfies Subject;

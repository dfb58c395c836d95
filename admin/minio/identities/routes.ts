import type { MinioRoute } from '../route.ts';
import { accountRoutes } from './account.ts';
import { attachmentRoutes } from './attachments.ts';
import { groupRoutes } from './groups.ts';
import { keyRoutes } from './keys.ts';
import { policyRoutes } from './policies.ts';
import { userRoutes } from './users.ts';

export const identityRoutes: readonly MinioRoute[] = [
  ...userRoutes,
  ...groupRoutes,
  ...policyRoutes,
  ...attachmentRoutes,
  ...keyRoutes,
  ...accountRoutes,
];

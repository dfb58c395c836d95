import type { MinioRoute } from '../route.ts';

export const identityRoutes: readonly MinioRoute[] = [];

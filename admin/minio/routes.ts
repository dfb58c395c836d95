import { identityRoutes } from './identities/routes.ts';
import { operationRoutes } from './operations/routes.ts';
import type { MinioRoute } from './route.ts';

/** All routes. The first row that fits wins. */
export const minioRoutes: readonly MinioRoute[] = [...identityRoutes, ...operationRoutes];

import { bucketSpace } from '../../admin/minio/operations/bucket_space.ts';
import { minioUserRoutes } from '../../admin/users/minio_routes.ts';
import type { MinioAdminApi } from '../../auth/minio_admin_api.ts';
import { translateErrors } from '../../backend/engine/translate_errors.ts';
import { hostOf } from '../config/roles.ts';
import type { Feature } from './feature.ts';
import { ldapNameNotes } from './ldap_names.ts';
import { remoteControl } from './remotes.ts';

/** Imports MinIO's users, and answers its admin API, which is loaded for the first call. */
export const minioApi: Feature = {
  routes: (admin, { context }) => minioUserRoutes(admin, context.config.minio.api),
  ownHealth: ({ context: { config, settings } }) => ({
    obstacles: () => [],
    warnings: () =>
      [...config.oidc, config.ldap].some((table) => table?.minio === true) && !settings.dialect.policyMeaning
        ? [
            "people sign in by MinIO's settings, but policies have the meaning of AWS, so a Deny can miss them; see 's3d admin dialect'",
          ]
        : [],
  }),
  suggestions: ({ identities }) => ldapNameNotes(identities.directory),
  mounts: (admin, gateway) => {
    const { config, roles, clock } = gateway.context;
    const { credentials, loginThrottle } = gateway.identities;
    const remotes = { control: remoteControl(gateway), engine: gateway.engine };
    const metrics = { host: hostOf(roles, config), hasPublicMetrics: config.minio.public_metrics };
    const options = { ...admin, ...metrics, credentials, loginThrottle, clock, remotes };
    let api: Promise<MinioAdminApi> | undefined;
    return {
      bucketSpace: bucketSpace(admin),
      minioAdmin: async (request) => {
        // The thread that took the call knows the dialect, but this one may not. Metrics must work without the database.
        if (request.isScrape !== true)
          await translateErrors(gateway.context, async () => gateway.storedDialect.known());
        api ??= import('../../admin/minio/frame.ts').then(({ minioAdminApi }) => minioAdminApi(options));
        return (await api)(request);
      },
    };
  },
};

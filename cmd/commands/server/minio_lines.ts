import { linkTo } from '../../../base/http/address.ts';
import type { PreparedStore } from '../../../provision/volumes/prepared_store.ts';
import { adminAddress, adminUsesTls } from '../../../server/config/roles.ts';
import type { ProcessContext } from '../../../server/process/context.ts';

/**
 * Logs and returns the lines for which Testcontainers and scripts wait. Older releases of MinIO print them on the standard
 * output, and newer ones on the standard error. Call it when clients are served.
 */
export function announceAsMinio(
  { config, logger }: ProcessContext,
  { disks, joining, isFounding }: PreparedStore,
): string[] {
  const online = disks.filter(({ state }) => isFounding || state === 'used').length;
  const consoleUrl = linkTo({ ...adminAddress(config), isSecure: adminUsesTls(config) });
  const lines = [
    's3d, in place of MinIO Object Storage Server',
    `Status:         ${online + joining.length} Online, ${disks.length - online} Offline. These are this host's disks.`,
    `API: ${linkTo({ host: config.host, port: config.port, isSecure: config.tls })}`,
    `WebUI: ${consoleUrl}`,
    `Console: ${consoleUrl}`,
  ];
  logger.info({ lines }, 'started under the name minio');
  return lines;
}

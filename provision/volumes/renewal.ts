import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { createAuthority } from '../../server/certificates/authority.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import { ensureCertificates } from '../../server/certificates/ensure.ts';
import { renewBeforeMs } from '../../server/certificates/expiry.ts';
import { readRequired, replaceFile } from '../../server/certificates/files.ts';
import { hostsOf } from '../../server/certificates/hosts.ts';
import type { Config } from '../../server/config/config.ts';

/**
 * Issues the certificates of the run folder that are missing or end soon. A renewed CA keeps its name and key, so the hosts
 * of a cluster trust each other although each renews its own copy.
 * @returns whether a file was written
 */
export async function renewCertificates(config: Config, nowMs: number): Promise<boolean> {
  const { certs_dir: directory, secret_file: secretFile } = config.cluster;
  const read = (name: string): Promise<string> => readRequired(join(directory, name), 'restart s3d');
  const isEnding = new X509Certificate(await read('ca.pem')).validToDate.getTime() - nowMs <= renewBeforeMs;
  if (isEnding) {
    const { clusterId } = await loadClusterSecret(secretFile);
    const { certificatePem } = await createAuthority({
      clusterId,
      nowMs,
      privateKeyPem: await read('ca.key'),
    });
    await replaceFile(join(directory, 'ca.pem'), { text: certificatePem, mode: 0o600 });
  }
  const { written } = await ensureCertificates({ directory, secretFile, hosts: hostsOf(config), nowMs });
  return isEnding || written.length > 0;
}

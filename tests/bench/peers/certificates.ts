import { join } from 'node:path';
import { runS3d } from '../../harness/run_s3d.ts';
import { type TestConfig, writeTestConfig } from '../../harness/test_config.ts';

/** A directory, five free ports, and the paths of the PEM files for 127.0.0.1. */
export interface ServerFiles {
  readonly config: TestConfig;
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

/** Makes what another server needs to run with the same kind of certificates as s3d. */
export async function configWithCertificates(): Promise<ServerFiles> {
  const config = await writeTestConfig({ nodes: 5, databases: 1 });
  const { code, stderr } = await runS3d(['certs', '-config', config.file]);
  if (code !== 0) {
    await config.remove();
    throw new Error(`s3d certs: ${stderr}`);
  }
  const path = (name: string): string => join(config.basePath, 'certs', name);
  return { config, cert: path('127.0.0.1.pem'), key: path('127.0.0.1.key'), ca: path('ca.pem') };
}

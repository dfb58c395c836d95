import { resolve } from 'node:path';
import { PostgresSetupError } from '../../s3db/postgres/failures.ts';
import type { Login } from '../../s3db/postgres/session.ts';
import { parsePostgresUrl } from '../../s3db/postgres/url.ts';
import type { Config } from './config.ts';

/** Returns whether the metadata is in PostgreSQL, or in another database that speaks its protocol. */
export function usesPostgres({ metadata }: Config): boolean {
  return metadata.engine === 'postgres';
}

/** Returns how to reach PostgreSQL, with absolute paths. */
export function postgresLogin({ metadata, base_path: basePath }: Config): Login {
  const below = (path: string | undefined): string | undefined => path && resolve(basePath, path);
  const url = parsePostgresUrl(metadata.url ?? '');
  const { ca, cert, key } = url.files;
  return {
    url: { ...url, files: { ca: below(ca), cert: below(cert), key: below(key) } },
    passwordFile: below(metadata.password_file),
    timelinesFile: below('postgres-timelines.json'),
  };
}

/** Reports the settings that don't fit the metadata engine. */
export function checkEngine(config: Config, report: (key: string, text: string) => void): void {
  if (!usesPostgres(config)) {
    for (const key of ['url', 'password_file'] as const) {
      if (config.metadata[key] !== undefined) report(`metadata.${key}`, 'needs engine = "postgres"');
    }
    return;
  }
  if (config.backend === 'filesystem')
    report('metadata.engine', '"postgres" needs the distributed backend, with [[nodes]]');
  const ofS3db = {
    db: config.db.length > 0,
    discovery: config.discovery.seeds.length > 0,
    'metadata.replicas': config.metadata.replicas > 0,
    archive: config.archive.target !== undefined,
  };
  for (const [key, isGiven] of Object.entries(ofS3db)) {
    if (isGiven) report(key, 'is only for s3db, but [metadata] engine is "postgres"; leave it out');
  }
  try {
    const { url, passwordFile } = postgresLogin(config);
    if (url.password !== undefined && passwordFile !== undefined)
      report('metadata.password_file', 'the URL has a password too; keep one of them');
  } catch (error) {
    if (!(error instanceof PostgresSetupError)) throw error;
    report('metadata.url', error.message);
  }
}

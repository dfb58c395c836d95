import { existsSync } from 'node:fs';
import type { Call } from '../../cli/call.ts';
import type { Config } from '../../../server/config/config.ts';
import { hasSeeds } from '../../../server/config/discovery.ts';
import { readEnvironment } from '../../../server/config/environment.ts';
import { defaultConfigFile } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { usesPostgres } from '../../../server/config/postgres.ts';
import { UsageError } from '../../../server/errors.ts';
import { DatabaseAdmin } from '../../../server/database/database_admin.ts';
import { runningConfig } from '../../../provision/volumes/running.ts';
import { s3dbAdmin, type EngineAdmin } from '../../../provision/database/engine.ts';

/** Returns the config file that the operator has named, or else the one in the working directory. */
export function givenConfig(call: Call): string | undefined {
  const named = call.text('config') ?? readEnvironment(call.env, 'CONFIG')?.value;
  return named ?? ['cluster.toml', defaultConfigFile].find((file) => existsSync(file));
}

/** Returns the config of a command of `s3d admin db`. */
export function databaseConfig(call: Call): Promise<Config> {
  const file = givenConfig(call) ?? runningConfig(call.env) ?? 'cluster.toml';
  return loadConfig(file, { basePath: call.text('base-path') });
}

/** Like `databaseConfig`, for a command that makes sense only for s3db. */
export async function s3dbConfig(call: Call): Promise<Config> {
  const config = await databaseConfig(call);
  if (hasNoReplicas(config)) throw withoutReplicas(call);
  if (usesPostgres(config))
    throw new UsageError(
      `admin db ${call.verb}: ${config.file} keeps the metadata in PostgreSQL, whose own tools do this`,
    );
  return config;
}

/** A config with only `[[db]]` names no backend either, and is that of a database alone. */
export function hasNoReplicas(config: Config): boolean {
  return config.backend === 'filesystem' && config.db.length === 0 && !hasSeeds(config);
}

function withoutReplicas({ verb }: Call): UsageError {
  const steps: Readonly<Record<string, string>> = {
    restore: "stop s3d, and run 's3d recover -backup FILE'",
    recover: "stop s3d, and run 's3d recover'",
    archive:
      "it archives its metadata on its own disk; 's3d admin db backup FILE' makes a copy for elsewhere",
  };
  const step = steps[verb] ?? "it has one copy of its metadata, and 's3d admin health' shows its state";
  return new UsageError(`admin db ${verb}: the filesystem backend has no database replicas; ${step}`);
}

/** Connects to the replicas of s3db for as long as `use` takes. */
export async function withReplicas<T>(
  { call, config }: { readonly call: Call; readonly config: Config },
  use: (database: DatabaseAdmin) => Promise<T>,
): Promise<T> {
  const database = await DatabaseAdmin.open(config, call.text('tls-ca'));
  try {
    return await use(database);
  } finally {
    await database.close();
  }
}

/** Connects to the metadata engine of the config for as long as `use` takes. */
export async function withEngine<T>(
  call: Call,
  use: (engine: EngineAdmin, config: Config) => Promise<T>,
): Promise<T> {
  const config = await databaseConfig(call);
  if (hasNoReplicas(config)) {
    const admin = await import('./one_folder.ts').then(({ folderAdmin }) => folderAdmin(call, config));
    const refuse = (): Promise<never> => Promise.reject(withoutReplicas(call));
    return use({ ...admin, restore: refuse, write: refuse }, config);
  }
  if (usesPostgres(config))
    return use(await (await import('../../../provision/database/postgres.ts')).postgresAdmin(config), config);
  return withReplicas({ call, config }, (database) => use(s3dbAdmin(database), config));
}

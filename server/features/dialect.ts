import { dialectRoutes } from '../../admin/dialect/routes.ts';
import { readDialect } from '../../backend/state/dialect_row.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { DialectControl } from '../../control/dialect/dialect_control.ts';
import { cameFromMinio } from '../../control/move_in/start.ts';
import { pairedStore } from '../../control/sites/dialect.ts';
import type { Config } from '../config/config.ts';
import { sharedReading } from '../metrics/reading.ts';
import { askedDialect } from '../process/stored_dialect.ts';
import type { Feature } from './feature.ts';

const suggestion = {
  problem:
    "this store came from MinIO, but gives requests AWS's meaning, so it allows some that MinIO refused",
  remedy: "run 's3d admin dialect set minio', which first lists what changes; 'set aws' keeps all as it is",
};

/** Shows and changes the store's dialect. */
export const dialect: Feature = {
  suggestions: ({ engine: { state } }) => {
    const isOpen = sharedReading(
      async () => {
        const { name, changedMs } = await readDialect(state);
        return name === 'aws' && changedMs === 0 && cameFromMinio(state);
      },
      { waitMs: 1000 },
    );
    return async () => ((await isOpen()) === true ? [suggestion] : []);
  },
  prepare: async (_admin, { context, storedDialect: { name } }) => {
    if (name === undefined) return [];
    const asked = askedDialect(context) ?? name;
    if (asked === name) return name === 'aws' ? [] : [`dialect ${name}`, ...notesOn(name, context.config)];
    return [
      `dialect ${name}: only a new store would get ${asked}; 's3d admin dialect set ${asked}' changes this one`,
    ];
  },
  routes: (_admin, { context, engine, state, identities: { directory } }) =>
    dialectRoutes(
      new DialectControl({ engine, state, directory, paired: (signal) => pairedStore(engine, signal) }),
      (name) => notesOn(name, context.config),
    ),
};

function notesOn(name: DialectName, { minio }: Config): string[] {
  return name === 'minio' && !minio.api
    ? ["MinIO's API, which 'mc admin' needs, is off; set api = true in [minio] of each config, and restart"]
    : [];
}

/** The table of dialects. Code asks for the switch of a row, never for the dialect's name, so that the table stays complete. */
import { access } from './access.ts';
import { clients } from './clients.ts';
import { requests } from './requests.ts';
import { retention } from './retention.ts';
import { services } from './services.ts';

export const subjects = [access, requests, clients, retention, services] as const;

type NamesOf<Rows> = Rows extends unknown ? keyof Rows : never;
export type DifferenceName = NamesOf<(typeof subjects)[number]['differences']>;
export type DeviationName = NamesOf<(typeof subjects)[number]['deviations']>;

export const dialectNames = ['aws', 'minio'] as const;
export type DialectName = (typeof dialectNames)[number];

/** The meaning that a store gives to requests. A switch is true where it is MinIO's. */
export type Dialect = { readonly name: DialectName } & Readonly<Record<DifferenceName, boolean>>;

export const dialects: Readonly<Record<DialectName, Dialect>> = {
  aws: dialectOf('aws'),
  minio: dialectOf('minio'),
};

function dialectOf(name: DialectName): Dialect {
  const rows = subjects.flatMap(({ differences }) => Object.keys(differences));
  return { ...Object.fromEntries(rows.map((row) => [row, name === 'minio'])), name } as Dialect;
}

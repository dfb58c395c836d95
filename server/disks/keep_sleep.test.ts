import { expect, test } from 'vitest';
import type { Config } from '../config/config.ts';
import type { Roles } from '../config/roles.ts';
import { diskSleepOf } from './keep_sleep.ts';

const config = {
  file: 's3d.toml',
  backend: 'distributed',
  disks: { sleep_after: 60_000 },
  discovery: { seeds: [] },
  metadata: {},
  db: [],
};
const roles = { gateway: true, nodes: [], dbs: [], isWholeStore: true } satisfies Roles;

test.each([
  ['several processes or hosts', {}, { isWholeStore: false }],
  ['several processes or hosts', { db: [{ id: 1 }] }, {}],
  ['several processes or hosts', { discovery: { seeds: [{ host: 'other', port: 6660 }] } }, {}],
  ['PostgreSQL', { metadata: { engine: 'postgres' } }, {}],
])('disks can not sleep in a store with %s', (reason, ofConfig, ofRoles) => {
  expect(diskSleepOf(config as unknown as Config, roles)).toBeDefined();
  const other = { ...config, ...ofConfig } as unknown as Config;
  expect(() => diskSleepOf(other, { ...roles, ...ofRoles })).toThrow(reason);
});

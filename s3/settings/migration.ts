import type { LocalSetting } from './setting.ts';

const internal = {
  skipped: 'Only the store sets it, for as long as the bucket moves in from another store.',
};

export const migration: LocalSetting = {
  name: 'migration',
  apply: internal,
  migration: internal,
  export: internal,
};

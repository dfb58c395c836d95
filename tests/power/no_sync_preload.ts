/** Preloaded module for the control: a real `s3d` process that acknowledges writes without syncing them. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { LevelStore } from '../../base/level/level_store.ts';

const { open } = fs;
const skip = (_descriptor: number, done: (error: null) => void): void => process.nextTick(done, null);
Object.assign(fs, {
  fsync: skip,
  fdatasync: skip,
  open: (path: string, flags: unknown, ...rest: unknown[]): unknown =>
    Reflect.apply(open, fs, [
      path,
      typeof flags === 'number' ? flags & ~fs.constants.O_DSYNC : flags,
      ...rest,
    ]),
});
syncBuiltinESMExports();

const openStore = LevelStore.open.bind(LevelStore);
LevelStore.open = async (directory, options) => {
  const store = await openStore(directory, options);
  const batch = store.batch.bind(store);
  store.batch = (operations) => batch(operations, { sync: false });
  return store;
};

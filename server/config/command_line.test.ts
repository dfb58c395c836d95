import { expect, test } from 'vitest';
import { completeRecover } from './command_line.ts';

test.each([
  ["stop s3d and run 's3d recover'", '/a,/b', "stop s3d and run 's3d recover -disks /a,/b'"],
  ["run 's3d recover -database 12'", '/a', "run 's3d recover -disks /a -database 12'"],
  ["run 's3d recover'", '/a b', "run `s3d recover -disks '/a b'`"],
  ["run 's3d recover'", undefined, undefined],
  ["run 's3d recover -disks /c'", '/a', undefined],
  ["'s3d recover' has replaced it", '/a', undefined],
])('%s with the disks %s', (text, disks, expected) => {
  expect(completeRecover(text, () => disks)).toBe(expected ?? text);
});

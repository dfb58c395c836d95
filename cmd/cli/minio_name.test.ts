import { expect, test } from 'vitest';
import { fromMinioArguments } from './minio_name.ts';

test.each([
  ['--quiet -S /c server /d --address :1', 'server --quiet --certs-dir=/c /d --address :1'],
  ['server -C /etc/minio /d', 'server --certs-dir=/etc/minio/certs /d'],
  ['--certs-dir=/c --config-dir /e --json=false server /d', 'server --certs-dir=/c /d'],
  ['-S server server -- --quiet', 'server --certs-dir=server -- --quiet'],
  ['--quiet --version', '--version'],
  ['admin health --json', 'admin health --json'],
  ['--quiet', 'help server'],
])('minio %s is s3d %s', (given, expected) => {
  expect(fromMinioArguments(given.split(' '))).toEqual(expected.split(' '));
});

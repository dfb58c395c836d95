import { readdir } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { writeTestConfig, type TestConfig } from '../../../../tests/harness/test_config.ts';
import { loadConfig } from '../../../../server/config/load.ts';
import { configWarnings } from '../../../../server/process/config_warnings.ts';
import { runInProcess } from '../../testing/run_in_process.ts';

async function configWith(keys: string): Promise<TestConfig> {
  const config = await writeTestConfig({ nodes: 0, databases: 1, extra: `[archive]\n${keys}` });
  onTestFinished(() => config.remove());
  return config;
}

/** In these cases, HOST stands for an address of the test's own config. */
test.each([
  ['archive', '', 'one directory or bucket expected'],
  ['archive a b', '', "unexpected argument 'b'"],
  ['archive s3://HOST/prefix', '', 'a bucket as https://'],
  ['archive https://HOST', '', 'a bucket as https://'],
  ['archive https://key:secret@HOST/bucket', '', 'a bucket as https://'],
  ['archive https://HOST/bucket', '', 'a bucket needs access_key_id and secret_access_key'],
  [
    'archive https://HOST/bucket',
    'access_key_id = "a"\nsecret_access_key = "b"\nca_file = "c"',
    'archive.ca_file: there is no',
  ],
  ['archive a -once -list', '', 'either -list or -once'],
  ['backup a -to latest', '', 'unknown flag -to'],
  ['restore a -to 2026-03-01T12:00:00', '', '-to: expected a time with its zone'],
  ['restore a -to 2026-02-30T12:00:00Z', '', '-to: expected a time with its zone'],
  ['restore a -again', '', '-to: expected a time with its zone'],
  ['restore a -to latest -chain one', '', "-chain: expected the number of a chain, got 'one'"],
  ['verify .', '', 'for an archive, give -to TIME'],
  ['archive', 'target = "ftp://"', 'archive.target: expected a directory, or a bucket'],
  ['archive', 'target = "~/archive"', 'archive.target: '],
  ['archive', 'window = "0s"', 'archive.window: expected at least "1s"'],
  ['archive', 'interval = "1h"', 'archive.interval: expected a duration from "100ms" to "1m"'],
  ['archive', 'base_interval = "daily"', 'archive.base_interval: expected a duration'],
  ['archive', 'region = ""', 'archive.region: '],
])('refuses %j with %j, and changes nothing', async (command, keys, message) => {
  const config = await configWith(keys);
  const args = command.replace('HOST', `127.0.0.1:${config.port}`).split(' ');
  const ended = await runInProcess(['admin', 'db', ...args, '-config', config.file]);
  expect(ended).toMatchObject({ code: 78, stdout: '' });
  expect(ended.stderr).toContain(message);
  expect(await readdir(config.directory)).toEqual(['cluster.toml']);
});

test.each([
  ['', /^$/],
  ['window = "60m"', /^$/],
  ['window = "7d"', /window is 7d, but \[gc\] delay is 1h: .* content is gone/],
  ['window = "90s"', /window is 90s, but \[gc\] delay is 1h: deleted content is kept/],
])('a server warns only if the two windows differ: %j', async (keys, expected) => {
  const config = await loadConfig((await configWith(keys)).file);
  expect((await configWarnings(config)).join()).toMatch(expected);
});

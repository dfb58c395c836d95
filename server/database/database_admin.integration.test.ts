import { appendFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { withEmbeddedDatabase } from '../config/embedded_database.ts';
import { parseFlags } from '../config/flags.ts';
import { loadConfig } from '../config/load.ts';
import { testKeys, writeTestConfig } from '../../tests/harness/test_config.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';

async function refusal(nodes: number, verb = 'backup'): Promise<{ file: string; stderr: string }> {
  const config = await writeTestConfig({ nodes, databases: 0 });
  onTestFinished(() => config.remove());
  const { code, stderr } = await runInProcess(['admin', 'db', verb, 'b', '-config', config.file]);
  expect(code).toBe(78);
  return { file: config.file, stderr };
}

test('without [[db]], the refusal has the table of the database that the store runs', async () => {
  const { file, stderr } = await refusal(5);
  expect(stderr).not.toContain(testKeys.secretAccessKey);
  const { db } = withEmbeddedDatabase(parseFlags([], {}), await loadConfig(file));
  const table = stderr.slice(stderr.indexOf('\n')).replaceAll(/^s3d: /gm, '');
  await appendFile(file, table.replace('SECRET', testKeys.secretAccessKey));
  expect((await loadConfig(file)).db).toMatchObject(db);
});

test('for the filesystem backend, it says how that is restored', async () => {
  expect((await refusal(0, 'restore')).stderr).toContain('s3d recover -backup FILE');
});

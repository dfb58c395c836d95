import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { installPrometheus, shipped } from './prometheus.ts';

const run = promisify(execFile);

beforeAll(installPrometheus);

test('each alert fires after its real duration and not before, says what to do, and is documented', async () => {
  await run('promtool', ['check', 'config', '--syntax-only', join(shipped, 'prometheus.yml')]);
  await run('promtool', ['test', 'rules', join(shipped, 'alerts.test.yml')]);
  const tests = await readFile(join(shipped, 'alerts.test.yml'), 'utf8');
  const page = await readFile('docs/reference/alerts.md', 'utf8');
  const alerts = (await readFile(join(shipped, 'alerts.yml'), 'utf8')).split('- alert: ').slice(1);
  expect(alerts.length).toBeGreaterThan(4);
  for (const alert of alerts) {
    const [name] = alert.split('\n');
    expect(alert).toMatch(/severity: .*summary: .*action: /s);
    expect(tests).toContain(`alertname="${name}"`);
    expect(page).toContain(
      `| \`${name}\` | ${/severity: (\w+)/.exec(alert)?.[1]} | ${/for: (\w+)/.exec(alert)?.[1] ?? 'at once'} |`,
    );
  }
});

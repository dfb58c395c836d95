import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

/**
 * Returns the packages that a process has loaded after it has imported the modules, and the folders of this project, such
 * as `s3/operations`.
 */
async function loadedBy(...modules: readonly string[]): Promise<Set<string>> {
  const root = new URL('../../../', import.meta.url).href;
  const script = `
    import { registerHooks } from 'node:module';
    const urls = [];
    registerHooks({ load(url, context, next) { urls.push(url); return next(url, context); } });
    for (const module of ${JSON.stringify(modules)}) await import(${JSON.stringify(root)} + module);
    process.stdout.write(JSON.stringify(urls), () => process.exit());`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script]);
  const names = (JSON.parse(stdout) as string[]).map((url) => {
    const [, inPackage] = url.split(/.*\/node_modules\//);
    if (inPackage !== undefined) return /^(?:@[^/]+\/)?[^/]+/.exec(inPackage)?.[0] ?? '';
    return url.startsWith(root) ? url.slice(root.length).split('/').slice(0, 2).join('/') : url;
  });
  return new Set(names);
}

/** Big libraries that only some commands, gateways with optional features, or calls for an operator need. */
const rarelyUsed = [
  'undici',
  'jose',
  'openid-client',
  'ldapts',
  '@nats-io/transport-node',
  '@nats-io/jetstream',
  '@platformatic/kafka',
  'amqplib',
  'mqtt',
  '@opentelemetry/sdk-trace',
  '@opentelemetry/exporter-trace-otlp-proto',
  '@peculiar/x509',
  '@redis/client',
  'snappy',
  'lz4-napi',
  'pg',
  '@fails-components/webtransport',
];

it('a process that only runs a database loads nothing of the S3 API and the object engine', async () => {
  const loaded = await loadedBy('cmd/commands/serve.ts', 'server/database/databases.ts');
  expect(loaded).toContain('s3db/server');
  for (const name of ['s3/operations', 'backend/distributed', 'fast-xml-parser', ...rarelyUsed]) {
    expect(loaded).not.toContain(name);
  }
});

it('a gateway loads no library for what it does not do', async () => {
  const loaded = await loadedBy('cmd/commands/serve.ts', 'server/backends/distributed.ts');
  expect(loaded).toContain('s3/operations');
  for (const name of rarelyUsed) expect(loaded).not.toContain(name);
});

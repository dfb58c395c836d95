import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ensureCertificates } from './ensure.ts';
import { type IdentityFiles, loadIdentity } from './identity.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-identity-'));
});
afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function make(name: string): Promise<IdentityFiles> {
  const { identities } = await ensureCertificates({
    directory: join(directory, name),
    secretFile: join(directory, `${name}.secret`),
    hosts: [{ host: '127.0.0.1', nodes: [1], dbs: [], names: [] }],
    nowMs: Date.now(),
  });
  return identities.get('127.0.0.1')!;
}

describe('loadIdentity', () => {
  it('finds the CA at the end of a long bundle, as systems have one', async () => {
    const files = await make('ours');
    const others: string[] = [];
    for (let i = 0; i < 17; i++) others.push(await readFile((await make(`other-${i}`)).caFile, 'utf8'));
    const caFile = join(directory, 'bundle.pem');
    await writeFile(caFile, [...others, await readFile(files.caFile, 'utf8')].join('\n'));
    const { ca } = await loadIdentity({ ...files, caFile }, { nowMs: Date.now() });
    expect(ca.match(/BEGIN CERTIFICATE/g)).toHaveLength(18);
  });

  it.each(['utf8', 'utf16le'] as const)('reads files in %s with a byte-order mark', async (encoding) => {
    const files = await make('ours');
    const expected = await loadIdentity(files, { nowMs: Date.now() });
    for (const file of Object.values(files) as string[]) {
      await writeFile(file, `\uFEFF${await readFile(file, 'utf8')}`, encoding);
    }
    const identity = await loadIdentity(files, { nowMs: Date.now() });
    // OpenSSL doesn't find the first certificate behind a byte-order mark.
    expect([identity.ca, identity.cert, identity.key]).toEqual([expected.ca, expected.cert, expected.key]);
  });
});

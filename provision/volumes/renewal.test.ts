import { X509Certificate } from 'node:crypto';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dayMs } from '../../server/certificates/authority.ts';
import { makeIdentity } from '../../server/certificates/cluster_identity.ts';
import { hostFiles } from '../../server/certificates/hosts.ts';
import { loadIdentity } from '../../server/certificates/identity.ts';
import { loadConfig } from '../../server/config/load.ts';
import { renewCertificates } from './renewal.ts';

test('certificates and the CA are renewed before they end, and another host still trusts them', async () => {
  const root = await mkdtemp(join(tmpdir(), 's3d-renewal-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await writeFile(join(root, 'server.toml'), `version = "1.0"\nbase_path = "${root}"\n`);
  const config = await loadConfig(join(root, 'server.toml'));
  await makeIdentity(config);
  const [caFile, otherCaFile] = [join(root, 'certs/ca.pem'), join(root, 'other.pem')];
  await cp(caFile, otherCaFile);
  expect(await renewCertificates(config, Date.now())).toBe(false);

  for (const days of [700, 3640]) {
    const nowMs = Date.now() + days * dayMs;
    expect(await renewCertificates(config, nowMs)).toBe(true);
    const files = { ...hostFiles(join(root, 'certs'), config.host), caFile: otherCaFile };
    expect((await loadIdentity(files, { nowMs })).expiresAtMs).toBeGreaterThan(nowMs + 700 * dayMs);
    const { validToDate } = new X509Certificate(await readFile(caFile));
    expect(validToDate.getTime()).toBeGreaterThan(nowMs + 700 * dayMs);
  }
});

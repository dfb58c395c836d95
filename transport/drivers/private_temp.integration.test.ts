import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Rig, echo } from '../testing/rig.ts';
import { http3Driver } from './http3.ts';
import { withPrivateTemp } from './private_temp.ts';

it("another user of the temporary folder doesn't get the key of an HTTP/3 listener", async () => {
  const shared = mkdtempSync(join(tmpdir(), 's3d-shared-'));
  const rig = new Rig({ driver: () => http3Driver, secure: true });
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await rig.close();
    rmSync(shared, { recursive: true });
  });
  // This is the name under which the library writes the key.
  const trap = `http3_${process.pid}_key.pem`;
  writeFileSync(join(shared, 'stolen'), '');
  symlinkSync('stolen', join(shared, trap));
  vi.stubEnv('TMPDIR', shared);
  await rig.serve({ echo });
  expect(readFileSync(join(shared, 'stolen'), 'utf8')).toBe('');
  expect(readdirSync(shared).toSorted()).toEqual([trap, 'stolen']);
  expect(process.env['TMPDIR']).toBe(shared);
});

it.skipIf(process.platform !== 'linux')('the key stays in memory (needs Linux)', () => {
  expect(withPrivateTemp(tmpdir)).toMatch(/^\/dev\/shm\/s3d-key-/);
});

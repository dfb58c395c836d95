import { randomBytes } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { region } from '../../tests/contract/requests.ts';
import { openAuditedBackend } from './filesystem_backend.ts';

const mib = 1024 ** 2;

test('a full disk of the metadata gets the space of deleted rows back', async () => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-reclaim-'));
  onTestFinished(() => rm(basePath, { recursive: true }));
  const metadataPath = join(basePath, 'fast');
  const { engine, state } = await openAuditedBackend(
    { basePath, metadataPath, region, logger: quietLogger },
    { measureDisk: async () => ({ freeBytes: 100 * mib, sizeBytes: 10_000 * mib }) },
  );
  onTestFinished(() => engine.close());
  const directory = join(metadataPath, 'state');
  const usedBytes = (): number =>
    readdirSync(directory)
      .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)
      .reduce((sum, size) => sum + size);
  await state.set('state', Buffer.from('repair/large'), randomBytes(2 * mib));
  await state.delete('state', Buffer.from('repair/large'));
  await expect.poll(usedBytes, { timeout: 30_000 }).toBeLessThan(mib);
}, 60_000);

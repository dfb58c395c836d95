/** The files in this folder are of format version 1, and never change. Their secrets belong to no store. */
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { recipientsRow } from '../../../server/recovery_file/rows.ts';
import { openRecoveryFiles, readRecoveryFile } from '../../../server/recovery_file/sealed_file.ts';

test.each(['S3D-RR7P5-V1T4Y-RD43Y-KXMW8-RKPBB-M1516-S33J9-Y90GC', 'the secret of this test'])(
  '%s opens a recorded recovery file',
  async (secret) => {
    const file = await readRecoveryFile(import.meta.dirname);
    expect((await openRecoveryFiles(file === undefined ? [] : [file], secret)).contents).toEqual({
      host: 'a',
      workingDirectory: '/w',
      basePath: '/w/data',
      flags: ['-node-host', 'a'],
      config: { path: '/w/c.toml', text: 'c' },
      files: [{ path: 'f', text: 't', mode: 256 }],
      withheld: ['w'],
      members: [{ id: 0, host: 'a', port: 1 }],
    });
  },
);

test('a recorded row of recipients is read', async () => {
  const bytes = Buffer.from(await readFile(new URL('recipients_row.hex', import.meta.url), 'utf8'), 'hex');
  const row = recipientsRow({ clusterId: '0123456789abcdef', secret: Buffer.alloc(32) });
  expect(row.decode(bytes).recipients).toMatchObject({ madeMs: 1, admins: [{ accessKeyId: 'root' }] });
});

import { existsSync, readdirSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import type { Backend } from '../../../backend/backend.ts';
import { collectGarbage } from './collect_garbage.ts';
import { anyone, bytesOf, get, newBucket, patternOf, put, startUpload, uploadParts } from '../requests.ts';

const descriptors = '/proc/self/fd';
const mebibyte = 1024 * 1024;

export function unreadCases(backend: () => Backend): void {
  describe('bodies that nobody reads', () => {
    it.skipIf(!existsSync(descriptors))(
      'give back their files, and end no process (needs /proc)',
      async () => {
        const bucket = await newBucket(backend());
        const whole = { bucket, key: 'whole' };
        await put(backend(), whole, patternOf(3 * mebibyte));
        const upload = await startUpload(backend(), { bucket, key: 'parts' });
        const parts = await uploadParts(backend(), upload, [patternOf(5 * mebibyte), 'end']);
        await backend().completeMultipartUpload({ ...upload, parts });
        const open = (): number => readdirSync(descriptors).length;
        await get(backend(), whole);
        const before = open();
        for (let i = 0; i < 50; i++) {
          for (const key of ['whole', 'parts']) await backend().getObject({ bucket, key, authorize: anyone });
          // This body is read partly and then dropped.
          const begun = await backend().getObject({ ...whole, authorize: anyone });
          await begun.body[Symbol.asyncIterator]().next();
        }
        await vi.waitFor(
          () => {
            collectGarbage();
            expect(open()).toBeLessThanOrEqual(before + 5);
          },
          { timeout: 60_000 },
        );
        const read = await backend().getObject({ ...whole, authorize: anyone });
        collectGarbage();
        expect((await bytesOf(read)).equals(patternOf(3 * mebibyte))).toBe(true);
      },
    );
  });
}

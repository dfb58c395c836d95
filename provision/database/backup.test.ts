import { mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { BackupDamagedError, encodeBackup, type BackupRow } from '../../s3db/state/backup_file.ts';
import { decodeBatch } from '../../s3db/wire/command.ts';
import { UsageError } from '../../server/errors.ts';
import { backUp, publishFile, readBackup, restore } from './backup.ts';

type Source = Parameters<typeof backUp>[0];

let directory: string;
let file: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'backup-'));
  file = join(directory, 'nightly');
});

afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function* rowsOf(count: number): AsyncGenerator<BackupRow> {
  for (let i = 0; i < count; i += 1) {
    yield [Buffer.from(`objects\0${String(i).padStart(6, '0')}`), Buffer.alloc(500, i % 251)];
  }
}

/** A database with so many rows; `meanwhile` runs before each piece that it sends. */
function database(rows: number, meanwhile: () => Promise<void> = async () => undefined): Source {
  const head = {
    cluster: '00'.repeat(16),
    index: rows,
    term: 1,
    logTime: null,
    created: '2026-01-01T00:00:00Z',
  };
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for await (const piece of encodeBackup(head, rowsOf(rows))) {
      await meanwhile();
      yield piece;
    }
  }
  return pieces();
}

describe('backUp', () => {
  test('leaves one whole file, and nothing beside it', async () => {
    expect(await backUp(database(3000), file)).toMatchObject({ rows: 3000, index: 3000 });
    expect(await readBackup(file)).toMatchObject({ rows: 3000 });
    expect(await readdir(directory)).toEqual(['nightly']);
  });

  test('two at once to one name: one is whole, the other says that it failed', async () => {
    const outcomes = await Promise.allSettled([3000, 4000].map((rows) => backUp(database(rows), file)));
    const made = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
    const refused = outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? [outcome.reason as unknown] : [],
    );
    expect(made).toHaveLength(1);
    expect(refused).toEqual([new UsageError(`${file} is there already`)]);
    expect(await readBackup(file)).toEqual(made[0]);
    expect(await readdir(directory)).toEqual(['nightly']);
  });

  test('does not replace a file that appears meanwhile', async () => {
    const source = database(3000, () => writeFile(file, 'of somebody else'));
    await expect(backUp(source, file)).rejects.toThrow('is there already');
    expect(await readFile(file, 'utf8')).toBe('of somebody else');
  });

  test('checks what the disk has, not what was received', async () => {
    const source = database(3000, async () => {
      const [partial] = (await readdir(directory)).filter((name) => name.endsWith('.part'));
      const handle = await open(join(directory, partial ?? 'none'), 'r+');
      if ((await handle.stat()).size > 2000) await handle.write('damage', 1000);
      await handle.close();
    });
    await expect(backUp(source, file)).rejects.toThrow(BackupDamagedError);
    expect(await readdir(directory)).toEqual([]);
  });
});

describe('publishFile, where the file system has no hard links', () => {
  const noLinks = async (): Promise<never> => {
    throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  };

  test('gives the file its name', async () => {
    await writeFile(join(directory, 'partial'), 'whole');
    await publishFile(join(directory, 'partial'), file, noLinks);
    expect(await readFile(file, 'utf8')).toBe('whole');
  });

  test('replaces nothing', async () => {
    await writeFile(join(directory, 'partial'), 'whole');
    await writeFile(file, 'of somebody else');
    await expect(publishFile(join(directory, 'partial'), file, noLinks)).rejects.toThrow('is there already');
    expect(await readFile(file, 'utf8')).toBe('of somebody else');
  });
});

describe('the parts of a restore', () => {
  const reporter = { note: () => undefined, warn: () => undefined, progress: () => undefined };

  /** Returns a database that has `taken` parts already, and passes the rows of each further one to `onPart`. */
  function target(taken: number, onPart: (rows: number) => void): Parameters<typeof restore>[0] {
    return {
      askLeader: async ({ path, body }) => {
        if (path.includes('/part/')) onPart(decodeBatch(body!).operations.length);
        return { parts: taken };
      },
    };
  }

  test.each([0, 2])('are the same if the database has %i of them already', async (taken) => {
    await backUp(database(9000), file);
    const sizes: number[] = [];
    await restore(
      target(taken, (rows) => sizes.push(rows)),
      file,
      reporter,
    );
    expect(sizes).toEqual([4080, 4080, 840].slice(taken));
  });

  test('end with the error of one that is refused', async () => {
    await backUp(database(9000), file);
    const refusing = target(0, () => {
      throw new Error('refused');
    });
    await expect(restore(refusing, file, reporter)).rejects.toThrow(/^refused$/);
  });
});

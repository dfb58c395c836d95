/** A client that is still reading an object when MinIO's files of it are deleted. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../../../base/time/clock.ts';
import { checkContent, historiesOf, type Folder } from './model.ts';
import type { Served } from './workload.ts';

/** More than the buffers of both sides take. */
const leastBytes = 10 * 1024 ** 2;
const pauseMs = 250;

interface SlowOptions {
  /** Nobody changes them. */
  readonly folders: readonly Folder[];
  /** A disk that is not replaced. */
  readonly disk: string;
  readonly signal: AbortSignal;
}

/** Downloads the large versions that are freed next. Returns how many downloads have outlasted MinIO's files. */
export async function downloadSlowly(
  server: Served,
  { folders, disk, signal }: SlowOptions,
): Promise<number> {
  let outlasted = 0;
  for (const folder of folders) {
    const { bucket } = folder;
    const large = historiesOf(folder)
      .flat()
      .filter(({ sizeBytes }) => sizeBytes > leastBytes);
    for (const version of large) {
      const { key, id: versionId, sizeBytes } = version;
      const isInMinio = (): boolean => existsSync(join(disk, bucket, key, 'xl.meta'));
      if (signal.aborted || !isInMinio()) continue;
      const startMs = performance.now();
      const result = await server.attempt(async (client) => {
        const request = { bucket, key, query: { versionId }, isLast: true };
        const { statusCode, headers, body } = await client.open('GET', request);
        const pieces: Buffer[] = [];
        let slowBytes = 0;
        for await (const piece of body as AsyncIterable<Buffer>) {
          pieces.push(piece);
          if (signal.aborted || !isInMinio()) continue;
          slowBytes += piece.length;
          await sleep(pauseMs);
        }
        return { slowBytes, answer: { status: statusCode, headers, body: Buffer.concat(pieces) } };
      });
      if (result === undefined) continue;
      checkContent(result.answer, version);
      if (result.slowBytes > 0 && result.slowBytes < sizeBytes && !isInMinio()) outlasted++;
      // The move takes less time while no client is there.
      await sleep(performance.now() - startMs, { signal });
    }
  }
  return outlasted;
}

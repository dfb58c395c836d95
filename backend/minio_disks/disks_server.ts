import { LocalDisk } from './disk.ts';
import { damaged } from './errors.ts';
import { answerCall } from './host_calls.ts';
import { readingFunctions } from './host_disk.ts';
import { Peekers } from './peekers.ts';

const timeoutMs = 30_000;

/** Answers the calls of other hosts for MinIO's disks of this one. It has nothing to close. */
export class DisksServer {
  readonly #paths: readonly string[];
  readonly #peekers = new Peekers({ timeoutMs: timeoutMs / 3, threadAfter: 0 });
  readonly #disks = new Map<string, LocalDisk>();

  constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  /** @param more returns further functions that may be called for a disk. Without it, the disks are only read. */
  answer(request: Uint8Array, more?: (path: string) => object): AsyncIterable<Uint8Array> {
    return answerCall(request, async (path) => {
      if (!this.#paths.includes(path)) throw damaged(`${path} is none of MinIO's disks on its host`);
      const disk =
        this.#disks.get(path) ?? (await LocalDisk.open(path, { timeoutMs, peekers: this.#peekers }));
      if (disk !== undefined) this.#disks.set(path, disk);
      return { ...(disk && readingFunctions(disk)), ...more?.(path) };
    });
  }
}

import fs from 'node:fs';
import { promisify } from 'node:util';
import { unlessMissing } from '../system_errors.ts';
import { causesOf } from '../text/error_causes.ts';

// A `FileHandle` may be closed before LevelDB when their thread ends, and its number would then lead to another file.
const [open, fstat, close] = [promisify(fs.open), promisify(fs.fstat), promisify(fs.close)];

/**
 * Reaches a folder through its descriptor, so that a disk that is mounted over it never gets its writes and deletions.
 * That needs Linux's /proc. Elsewhere, and for a folder that doesn't exist, paths stay as they are.
 */
export class PinnedFolder {
  readonly #path: string;
  #link: string;
  #descriptor: number | undefined;

  private constructor(path: string, descriptor?: number) {
    this.#path = path;
    this.#link = descriptor === undefined ? path : `/proc/self/fd/${descriptor}`;
    this.#descriptor = descriptor;
  }

  static async open(path: string): Promise<PinnedFolder> {
    const flags = fs.constants.O_RDONLY | fs.constants.O_DIRECTORY;
    const descriptor = await unlessMissing(open(path, flags), 'ENOTDIR');
    const pinned = new PinnedFolder(path, descriptor);
    if (descriptor === undefined) return pinned;
    const [own, linked] = await Promise.allSettled([
      fstat(descriptor),
      fs.promises.stat(`${pinned.#link}/.`),
    ]);
    const works = own.status === 'fulfilled' && linked.status === 'fulfilled';
    if (!works || own.value.dev !== linked.value.dev || own.value.ino !== linked.value.ino)
      await pinned.close();
    return pinned;
  }

  /** Returns the path to use for the folder, or for a file in it. It must not be used after `close`. */
  pathOf(path: string): string {
    const isInside = path === this.#path || path.startsWith(`${this.#path}/`);
    return isInside ? this.#link + path.slice(this.#path.length) : path;
  }

  /** Gives an error the paths that the operator knows. */
  explain(error: unknown): void {
    if (this.#descriptor === undefined) return;
    const link = new RegExp(`${this.#link}(?!\\d)`, 'g');
    for (const cause of causesOf(error)) {
      for (const field of ['message', 'stack', 'path', 'dest']) {
        const text: unknown = Reflect.get(cause, field);
        if (typeof text === 'string')
          Reflect.set(
            cause,
            field,
            text.replace(link, () => this.#path),
          );
      }
    }
  }

  async close(): Promise<void> {
    const descriptor = this.#descriptor;
    [this.#descriptor, this.#link] = [undefined, this.#path];
    // The descriptor is gone even if a failed disk reports an error, and nothing was written through it.
    if (descriptor !== undefined) await Promise.allSettled([close(descriptor)]);
  }
}

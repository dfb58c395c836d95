import fs from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { unlessMissing } from '../system_errors.ts';
import { causesOf } from '../text/error_causes.ts';

// A `FileHandle` may be closed before LevelDB when their thread ends, and its number would then lead to another file.
const [open, fstat, close] = [promisify(fs.open), promisify(fs.fstat), promisify(fs.close)];
/** Needs no right to read the folder. Node.js has no name for it. */
const O_PATH = 0o10000000;

/**
 * Reaches a folder through its descriptor, so that a disk that is mounted over it never gets its writes and deletions.
 * That needs Linux's /proc. Elsewhere, and for a folder that doesn't exist, paths stay as they are.
 */
export class PinnedFolder implements AsyncDisposable {
  readonly #path: string;
  readonly #link: string;
  #descriptor: number | undefined;

  private constructor(path: string, descriptor?: number) {
    this.#path = resolve(path);
    this.#link = `/proc/self/fd/${descriptor}`;
    this.#descriptor = descriptor;
  }

  static async open(path: string): Promise<PinnedFolder> {
    if (process.platform !== 'linux') return new PinnedFolder(path);
    const descriptor = await unlessMissing(open(path, O_PATH | fs.constants.O_DIRECTORY), 'ENOTDIR');
    const pinned = new PinnedFolder(path, descriptor);
    if (descriptor === undefined) return pinned;
    const [own, linked] = await Promise.allSettled([
      fstat(descriptor),
      fs.promises.stat(`${pinned.#link}/.`),
    ]);
    const works = own.status === 'fulfilled' && linked.status === 'fulfilled';
    if (!works || own.value.dev !== linked.value.dev || own.value.ino !== linked.value.ino)
      await pinned[Symbol.asyncDispose]();
    return pinned;
  }

  /** Returns the path to use for the folder, or for a file in it. It must not be used after the disposal. */
  pathOf(path: string): string {
    const whole = resolve(path);
    const isInside = whole === this.#path || whole.startsWith(`${this.#path}/`);
    return isInside && this.#descriptor !== undefined ? this.#link + whole.slice(this.#path.length) : path;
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

  async [Symbol.asyncDispose](): Promise<void> {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    // The descriptor is gone even if a failed disk reports an error, and nothing was written through it.
    if (descriptor !== undefined) await Promise.allSettled([close(descriptor)]);
  }
}

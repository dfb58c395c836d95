import { readdir } from 'node:fs/promises';
import { refuse, type EngineContext } from '../../engine/context.ts';
import { OWN_DIRECTORY } from './key_paths.ts';
import { TreeBucket } from './tree_bucket.ts';
import { stateKey } from '../../state/keys.ts';

/** Minimum time between two attempts to open a missing directory. Requests trigger the attempts. */
const retryMs = 1000;

/**
 * Kind of entries that a directory had when it was last read. `own`: `.s3d`, which the first write creates. `content`: only other
 * entries.
 */
type Seen = 'own' | 'content';

interface Served {
  readonly name: string;
  readonly pathname: string;
}

/**
 * Directory behind a bucket. If its disk isn't mounted, there is only an empty directory. Serving that would show a
 * bucket without objects, delete the index of keys under `.s3d` and the stored attributes of objects, and hide new
 * files as soon as the disk is mounted. So a directory that lacks what it contained before is not served. Later
 * requests check it again.
 */
export class ServedDirectory {
  readonly #context: EngineContext;
  readonly #served: Served;
  #tree: TreeBucket | undefined;
  #opening: Promise<TreeBucket | undefined> | undefined;
  #triedMs = Number.NEGATIVE_INFINITY;
  #seen: Seen | undefined;
  #closed = false;

  private constructor(context: EngineContext, served: Served) {
    this.#context = context;
    this.#served = served;
  }

  /** @throws the system's error when there is no such directory */
  static async open(context: EngineContext, served: Served): Promise<ServedDirectory> {
    const directory = new ServedDirectory(context, served);
    if ((await directory.#find()) === undefined) {
      context.logger.error({ bucket: served.name, pathname: served.pathname }, directory.#reason());
    }
    return directory;
  }

  /** Reason why the bucket can't be served. Undefined if it can. */
  get warning(): string | undefined {
    return this.#tree === undefined ? `bucket ${this.#served.name}: ${this.#reason()}` : undefined;
  }

  /**
   * Returns the bucket.
   * @throws BackendError `ServiceUnavailable` while the directory is missing
   */
  async use(): Promise<TreeBucket> {
    const tree = this.#tree ?? (await this.#find());
    return tree ?? refuse('ServiceUnavailable', 'The directory behind this bucket is not there.');
  }

  /** Records that `.s3d` exists. Call it after each write, because writes create it. */
  async written(): Promise<void> {
    await this.#remember('own');
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#opening;
    await this.#tree?.close();
  }

  async #find(): Promise<TreeBucket | undefined> {
    if (this.#closed) return undefined;
    if (this.#opening === undefined && performance.now() - this.#triedMs < retryMs) return undefined;
    this.#opening ??= this.#tryOpen().finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  async #tryOpen(): Promise<TreeBucket | undefined> {
    this.#triedMs = performance.now();
    const names = await readdir(this.#served.pathname);
    const has: Seen | undefined = names.includes(OWN_DIRECTORY)
      ? 'own'
      : names.length > 0
        ? 'content'
        : undefined;
    const row = await this.#context.state.get('state', this.#key());
    const had = row === undefined ? undefined : Buffer.from(row).toString();
    if (has !== 'own' && (had === 'own' || (had === 'content' && has === undefined))) return undefined;
    if (has !== undefined) await this.#remember(has);
    this.#tree = await TreeBucket.open(this.#context, this.#served);
    return this.#tree;
  }

  async #remember(seen: Seen): Promise<void> {
    if (this.#seen === seen) return;
    await this.#context.state.set('state', this.#key(), Buffer.from(seen));
    this.#seen = seen;
  }

  #key(): Uint8Array {
    return stateKey('tree:directory:', this.#served.name);
  }

  #reason(): string {
    const { pathname } = this.#served;
    return `${pathname} lacks what it had, so the bucket is not served: mount its disk or, to serve the directory as it is, make ${pathname}/${OWN_DIRECTORY}`;
  }
}

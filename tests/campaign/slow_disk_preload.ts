/**
 * Preloaded module for a real `s3d` process in a campaign (`--import`). It delays reads, writes and syncs of the
 * file-system port according to a control file. The operations themselves use the real disk.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { File } from '../../base/files/file_system.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { CachedBlocks } from '../../shards/store/cached_blocks.ts';
import { within } from './range.ts';
import { controlVariable, type DiskDelays } from './slow_disk.ts';
import { hasCode } from '../../base/system_errors.ts';

/** Maximum age of the control file's cached content in milliseconds. */
const refreshMs = 200;

class Control {
  readonly #path: string;
  #delays: DiskDelays | undefined;
  #readAtMs = -Infinity;

  constructor(path: string) {
    this.#path = path;
  }

  get delays(): DiskDelays | undefined {
    if (performance.now() - this.#readAtMs > refreshMs) this.#read();
    return this.#delays;
  }

  /** Waits before an operation of this kind. Returns undefined if there is no delay. */
  wait(kind: keyof DiskDelays): Promise<void> | undefined {
    const { delays } = this;
    if (delays === undefined) return undefined;
    const ms = within(delays[kind], Math.random());
    return ms > 0 ? sleep(ms) : undefined;
  }

  #read(): void {
    this.#readAtMs = performance.now();
    try {
      this.#delays = JSON.parse(readFileSync(this.#path, 'utf8')) as DiskDelays;
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
      this.#delays = undefined;
    }
  }
}

class DelayedFile implements File {
  readonly #file: File;
  readonly #control: Control;

  constructor(file: File, control: Control) {
    this.#file = file;
    this.#control = control;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    await this.#control.wait('read');
    return this.#file.read(target, position);
  }

  async write(pieces: readonly Uint8Array[], position: number): Promise<void> {
    await this.#control.wait('write');
    return this.#file.write(pieces, position);
  }

  async dataSync(): Promise<void> {
    await this.#control.wait('sync');
    return this.#file.dataSync();
  }

  async writeDurably(pieces: readonly Uint8Array[], position: number): Promise<void> {
    await this.#control.wait('write');
    await this.#control.wait('sync');
    return this.#file.writeDurably(pieces, position);
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#file.truncate(sizeBytes);
  }

  size(): Promise<number> {
    return this.#file.size();
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

const path = process.env[controlVariable];
if (path !== undefined) {
  const control = new Control(path);
  // oxlint-disable-next-line typescript/unbound-method -- it is called with the file system it belongs to
  const { open } = NodeFileSystem.prototype;
  NodeFileSystem.prototype.open = async function (name, mode): Promise<File> {
    return new DelayedFile(await open.call(this, name, mode), control);
  };
  // Reads from the page cache would go past the delays, and no read would have to be hedged.
  // oxlint-disable-next-line typescript/unbound-method -- as above
  const { knows } = CachedBlocks.prototype;
  CachedBlocks.prototype.knows = function (shard, number): boolean {
    return control.delays === undefined && knows.call(this, shard, number);
  };
}

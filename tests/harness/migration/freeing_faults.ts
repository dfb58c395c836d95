/** Faults that are aimed at the deletion of MinIO's files. They go by what the disks show, and ask s3d nothing. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freedKeysFolder } from '../../../backend/minio_disks/disk.ts';
import { folderOf } from '../../../backend/minio_disks/key_space.ts';
import type { Random } from '../../sim/random.ts';
import type { Disk } from '../disks.ts';
import type { Fault, FaultyServer } from './faulty_server.ts';
import type { Folder } from './model.ts';
import type { ServerOnDisks } from './server_on_disks.ts';

/** The faults are spread over this share of the bytes. Keys may stay until the finish, because clients have deleted versions. */
const faultyShare = 0.6;
/** Longest time between two steps of the freeing. */
const stallMs = 600_000;
/** So many of the keys that come next are watched for their deletion. */
const watchedKeys = 100;

export interface FaultCounts {
  kills: number;
  cuts: number;
  replacedDisks: number;
  /** Faults after which a key was gone from some disks, and not from others. */
  tornBatches: number;
}

interface KeyFile {
  readonly path: string;
  readonly sizeBytes: number;
}

interface FaultPorts {
  readonly s3d: ServerOnDisks;
  readonly server: FaultyServer;
  readonly disks: readonly Disk[];
  readonly original: readonly Folder[];
  readonly random: Random;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

export class FreeingFaults {
  readonly counts: FaultCounts = { kills: 0, cuts: 0, replacedDisks: 0, tornBatches: 0 };
  /** The disk that is replaced. It is undefined if there is only one. */
  readonly #victim: Disk | undefined;
  /** The paths of the others. */
  readonly kept: readonly [string, ...string[]];
  readonly #ports: FaultPorts;
  readonly #bucket: string;
  /** Path of each key's `xl.meta` on a disk, and the size of its versions. */
  readonly #files: readonly KeyFile[];

  constructor(ports: FaultPorts) {
    const { disks, original, random } = ports;
    this.#ports = ports;
    this.#victim = disks.length > 1 ? random.pick(disks) : undefined;
    const [first, ...others] = disks.filter((disk) => disk !== this.#victim).map(({ path }) => path);
    this.kept = [first!, ...others];
    this.#bucket = original[0]!.bucket;
    this.#files = original.flatMap(({ bucket, keys }) =>
      [...keys].map(([key, versions]) => ({
        path: join(bucket, folderOf(key), 'xl.meta'),
        sizeBytes: bytesOf(versions),
      })),
    );
  }

  /** Causes kills and power cuts in turn, each in the middle of a batch of keys, and replaces a disk halfway. */
  async hitBatches(faults: number): Promise<void> {
    for (let at = 0; at < faults; at++) {
      await this.#until(() => this.#freedShare() >= (faultyShare * at) / faults, { pollMs: 250 });
      await this.#nextBatch({ untilDeletion: at % 4 !== 3 });
      await this.#cause(at % 2 === 0 ? 'kill' : 'power cut');
      if (this.#freedShare() >= 0.4 || at === faults - 1) await this.#replaceDisk();
    }
  }

  /** Cuts the power once MinIO's system folder begins to go. */
  async hitEnd(): Promise<void> {
    await this.#until(() => !existsSync(join(this.kept[0], '.minio.sys/format.json')), { pollMs: 1 });
    await this.#cause('power cut');
  }

  /** Resolves when the next batch is marked, or when the first of its keys goes. */
  async #nextBatch({ untilDeletion }: { readonly untilDeletion: boolean }): Promise<void> {
    const [disk] = this.kept;
    const before = this.#mark();
    const watched = this.#filesOn(disk).slice(0, watchedKeys);
    await this.#until(() => this.#mark() !== before, { pollMs: 2 });
    const marked = this.#mark();
    const hasBegun = (): boolean => watched.some(({ path }) => !existsSync(join(disk, path)));
    if (untilDeletion) await this.#until(() => hasBegun() || this.#mark() !== marked, { pollMs: 1 });
  }

  async #cause(fault: Fault): Promise<void> {
    const { server, say } = this.#ports;
    this.counts[fault === 'kill' ? 'kills' : 'cuts']++;
    await server.suffer(fault, async () => {
      const left = this.kept.map((disk) => this.#filesOn(disk).length);
      if (new Set(left).size > 1) this.counts.tornBatches++;
      say(`${fault} at batch ${this.#mark().trim() || '-'}; MinIO's files have ${left.join(', ')} keys`);
    });
  }

  async #replaceDisk(): Promise<void> {
    const { s3d, say } = this.#ports;
    if (this.#victim === undefined || this.counts.replacedDisks > 0) return;
    this.counts.replacedDisks++;
    say(`replacing ${this.#victim.path}, with ${Math.round(100 * this.#freedShare())}% of the bytes freed`);
    await this.#victim.replace();
    const { code, text } = await s3d.replaceDisk(this.#victim.path);
    assert.equal(code, 0, text);
  }

  #mark(): string {
    const path = join(this.kept[0], freedKeysFolder, this.#bucket);
    return existsSync(path) ? readFileSync(path, 'latin1') : '';
  }

  #filesOn(disk: string): KeyFile[] {
    return this.#files.filter(({ path }) => existsSync(join(disk, path)));
  }

  #freedShare(): number {
    return 1 - bytesOf(this.#filesOn(this.kept[0])) / bytesOf(this.#files);
  }

  async #until(holds: () => boolean, { pollMs }: { readonly pollMs: number }): Promise<void> {
    const { signal } = this.#ports;
    let [mark, endMs] = [this.#mark(), performance.now() + stallMs];
    while (!holds()) {
      signal.throwIfAborted();
      if (this.#mark() !== mark) [mark, endMs] = [this.#mark(), performance.now() + stallMs];
      assert.ok(performance.now() < endMs, `the freeing has stopped at batch ${mark}`);
      await sleep(pollMs);
    }
  }
}

function bytesOf(items: readonly { readonly sizeBytes: number }[]): number {
  return items.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

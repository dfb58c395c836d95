import { randomUUID } from 'node:crypto';
import { readdir, readFile, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { decodeBlock } from '../../backend/minio_disks/s2.ts';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { createFile } from '../../base/files/durable_files.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { ownText } from '../../base/files/text_file.ts';
import type { Logger } from '../../base/logger.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import type { AuditQueue } from './audit_queue.ts';
import { warnsOfLossMs } from './backlog_mark.ts';

const folderPrefix = 'minio-http-audit-';
const fileName = /^(?:(\d+):)?[\w-]+\.http\.log(?:\.snappy)?$/;
const maxFolderBytes = 1024 ** 3;
const maxFileBytes = 32 * 1024 ** 2;
/** A character takes up to three bytes. */
const maxUnwrittenLength = maxFileBytes / 3;
/** The disk may hold objects too. A small one keeps a twentieth free. */
const keptFreeBytes = 256 * 1024 ** 2;
const filesPerTurn = 64;
const retryMs = 10_000;
const hangsAfterMs = 10_000;

interface FolderOptions {
  readonly path: string;
  /** The folders of all webhooks. */
  readonly known: readonly string[];
  readonly queue: AuditQueue;
  readonly queueSize: number;
  readonly logger: Pick<Logger, 'warn'>;
}

interface QueueFile {
  readonly path: string;
  readonly entries: number;
  readonly sizeBytes: number;
}

export function auditFolderPath(queueDir: string, name: string): string {
  return resolve(queueDir, folderPrefix + encodeURIComponent(name));
}

/**
 * Keeps the entries of one webhook on disk until its queue has delivered them. The layout is MinIO's, so what MinIO has
 * left is sent too: a file `COUNT:UUID.http.log` has lines of JSON, and one that ends in `.snappy` is a block of S2.
 * Entries that can't be written wait in memory.
 */
export class AuditFolder {
  readonly #options: FolderOptions;
  readonly #unwritten = { lines: [] as string[], length: 0 };
  readonly #stored = { entries: 0, sizeBytes: 0 };
  readonly #unread: QueueFile[] = [];
  readonly #unreadable: QueueFile[] = [];
  readonly #sent: (QueueFile & { readonly isTorn: boolean })[] = [];
  #turn: { readonly startMs: number; readonly done: Promise<void> } | undefined;
  #isListed = false;
  #isRefusing = false;
  #retriedAtMs = -Infinity;
  #reportedAtMs = -Infinity;

  constructor(options: FolderOptions) {
    this.#options = options;
  }

  get hasUnwritten(): boolean {
    return this.#unwritten.lines.length > 0;
  }

  /** Entries that the queue doesn't have yet. */
  get size(): number {
    return this.#unread.reduce((sum, { entries }) => sum + entries, this.#unwritten.lines.length);
  }

  /** Call it often, also without lines, because it starts the work on the disk. */
  add(lines: readonly string[]): void {
    const unwritten = this.#unwritten;
    for (const line of lines) {
      if (this.#hangs || unwritten.length + line.length > maxUnwrittenLength) this.#options.queue.add([line]);
      else {
        unwritten.lines.push(line);
        unwritten.length += line.length;
      }
    }
    this.#turn ??= { startMs: performance.now(), done: this.#work() };
  }

  /** Writes the last entries, and deletes the files that are sent. */
  async flush(): Promise<void> {
    if (this.#hangs) return;
    await this.#turn?.done;
    do {
      this.add([]);
      await this.#turn?.done;
    } while (this.#sent.length > 0);
  }

  warnings(): string[] {
    return [
      ...(this.#isRefusing || this.#hangs
        ? ["an audit webhook's queue_dir is full or fails, so new entries wait only in memory"]
        : []),
      ...(performance.now() - this.#reportedAtMs < warnsOfLossMs
        ? ["an audit webhook's queue_dir has files that can't be sent or deleted; the log names them"]
        : []),
    ];
  }

  get #hangs(): boolean {
    return this.#turn !== undefined && performance.now() - this.#turn.startMs > hangsAfterMs;
  }

  async #work(): Promise<void> {
    if (performance.now() - this.#retriedAtMs > retryMs) {
      this.#retriedAtMs = performance.now();
      this.#unread.push(...this.#unreadable.splice(0, filesPerTurn));
      if (!this.#isListed) await this.#list().catch((error: unknown) => this.#refuse(error));
    }
    for (const file of this.#sent.splice(0, filesPerTurn)) {
      const { path } = file;
      await unlessMissing(file.isTorn ? rename(path, `${path}.damaged`) : unlink(path)).then(
        () => this.#count(file, -1),
        (error: unknown) => this.#report(path, error),
      );
    }
    await this.#write();
    for (let count = 0; count < filesPerTurn && this.#options.queue.wantsStored; count++) {
      const file = this.#unread.shift();
      if (file === undefined) break;
      await this.#load(file).catch((error: unknown) => {
        this.#unreadable.push(file);
        this.#report(file.path, error);
      });
    }
    this.#turn = undefined;
  }

  async #list(): Promise<void> {
    const { path: folder, known } = this.#options;
    await makeDirectory(folder, 0o700);
    for (const name of await readdir(dirname(folder))) {
      const path = join(dirname(folder), name);
      if (!name.startsWith(folderPrefix) || known.includes(path)) continue;
      const isEmpty = await readdir(path).then(
        ({ length }) => length === 0,
        () => false,
      );
      if (!isEmpty) this.#report(path, 'no webhook has this name');
    }
    const files: QueueFile[] = [];
    for (const name of await readdir(folder)) {
      const [path, match] = [join(folder, name), fileName.exec(name)];
      const found = await unlessMissing(stat(path));
      if (found === undefined) continue;
      if (match === null || !found.isFile() || found.size > maxFileBytes)
        this.#report(path, 'it is damaged, too large or of an unknown kind');
      else files.push({ path, entries: Number(match[1] ?? 1), sizeBytes: found.size });
    }
    for (const file of files) this.#keep(file);
    this.#isListed = true;
    this.#isRefusing = false;
  }

  async #write(): Promise<void> {
    if (!this.hasUnwritten) return;
    const { queue, queueSize } = this.#options;
    const unwritten = this.#unwritten;
    const room = queueSize - this.#stored.entries;
    const lines = unwritten.lines.slice(0, room > 0 ? room : undefined);
    const content = lines.join('');
    try {
      if (room <= 0) throw new Error('queue_size is reached');
      await this.#create(content, lines.length);
      this.#isRefusing = false;
    } catch (error) {
      this.#refuse(error);
      queue.add(lines);
    }
    unwritten.lines.splice(0, lines.length);
    unwritten.length -= content.length;
  }

  async #create(content: string, entries: number): Promise<void> {
    const { path: folder } = this.#options;
    if (!this.#isListed) throw new Error("the folder can't be listed");
    // Somebody may have removed it, to get rid of old files.
    await makeDirectory(folder, 0o700);
    const [sizeBytes, disk] = [Buffer.byteLength(content), await diskOf(folder)];
    if (this.#stored.sizeBytes + sizeBytes > maxFolderBytes) throw new Error('the folder is at its limit');
    if (disk.freeBytes - sizeBytes < Math.min(keptFreeBytes, disk.sizeBytes / 20))
      throw new Error('the disk is nearly full');
    const path = join(folder, `${entries > 1 ? `${entries}:` : ''}${randomUUID()}.http.log`);
    await createFile(path, { content });
    this.#keep({ path, entries, sizeBytes });
  }

  async #load(file: QueueFile): Promise<void> {
    const bytes = await unlessMissing(readFile(file.path));
    // Another gateway with the same folder has sent it.
    if (bytes === undefined) {
      this.#count(file, -1);
      return;
    }
    const all = linesOf(bytes, file.path);
    const lines = all.filter(isJson).map((line) => `${line}\n`);
    const isTorn = lines.length < Math.max(all.length, file.entries);
    if (isTorn) this.#report(file.path, 'not all of it can be read; it is kept with the ending .damaged');
    this.#options.queue.addStored(lines, () => void this.#sent.push({ ...file, isTorn }));
  }

  #keep(file: QueueFile): void {
    this.#unread.push(file);
    this.#count(file, 1);
  }

  #count({ entries, sizeBytes }: QueueFile, sign: 1 | -1): void {
    this.#stored.entries += sign * entries;
    this.#stored.sizeBytes += sign * sizeBytes;
  }

  #refuse(error: unknown): void {
    const { path, logger } = this.#options;
    if (!this.#isRefusing) logger.warn({ path, err: error }, "audit entries can't be written to queue_dir");
    this.#isRefusing = true;
  }

  #report(path: string, reason: unknown): void {
    this.#reportedAtMs = performance.now();
    this.#options.logger.warn(
      { path, reason: String(reason) },
      "audit entries in queue_dir can't be sent or deleted",
    );
  }
}

/** Returns no lines for a file that can't be decompressed. */
function linesOf(bytes: Buffer, path: string): string[] {
  try {
    return ownText(path.endsWith('.snappy') ? decodeBlock(bytes) : bytes)
      .split('\n')
      .filter(Boolean);
  } catch {
    return [];
  }
}

function isJson(line: string): boolean {
  try {
    JSON.parse(line);
    return true;
  } catch {
    return false;
  }
}

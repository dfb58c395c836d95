import { hasCode, messageOf } from '../api/http.ts';
import { Slots } from '../../base/async/slots.ts';
import { inParallel, maxParallel } from '../api/parallel.ts';
import { s3, type Folder, type ObjectName } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { Journal, randomId, type UploadRecord } from './journal.ts';
import { ifReadable, keepFiles, keptFiles, maxKeptFiles } from './kept_files.ts';
import { runWithRetries } from './retry.ts';
import { maxFiles, reopen, tooManyFiles, type Source } from './sources.ts';
import { Transfer } from './transfer.ts';

const notifyMs = 250;

export interface Upload {
  record: UploadRecord;
  state: 'queued' | 'sending' | 'paused' | 'needsFile' | 'exists' | 'denied' | 'failed';
  /** Absent while the page has no access to the file. */
  transfer?: Transfer;
  error?: string | undefined;
}

/** The unfinished uploads of this tab. Dispatches `change`, and `stored` with the name of each finished object. */
export class UploadQueue extends EventTarget {
  readonly uploads = new Set<Upload>();
  /** Uploads that finished since the panel was last closed. */
  finished = { count: 0, sizeBytes: 0 };
  /** Problem that belongs to no listed upload. */
  warning: string | undefined;
  readonly #session: Session;
  readonly #journal: Journal;
  /** Limits the transfers of all uploads together, and so their memory. */
  readonly #slots = new Slots(maxParallel);
  readonly #running = new Map<Upload, { readonly stop: AbortController; readonly ended: Promise<void> }>();
  readonly #keptFiles = keptFiles();
  #willNotify = false;

  constructor(session: Session) {
    super();
    this.#session = session;
    this.#journal = new Journal(session.person.access_key_id);
  }

  /** Continues the uploads that a reload interrupted. */
  start(): void {
    const adopt = async (records: UploadRecord[]): Promise<void> => {
      for (const record of records) this.uploads.add({ record, state: 'needsFile' });
      await this.reopenFiles();
    };
    window.addEventListener('popstate', () => this.#keepFiles(), { signal: this.#session.ended });
    this.#journal.run(this.#session.ended, adopt).catch(this.#journalFailed);
  }

  /** Gives waiting uploads their files, where the browser allows it and the file seems unchanged. */
  async reopenFiles(): Promise<void> {
    const isWaiting = (upload: Upload): boolean => upload.state === 'needsFile';
    for (const upload of [...this.uploads].filter(isWaiting)) {
      const { record } = upload;
      const file = (await ifReadable(this.#keptFiles.get(record.id))) ?? (await reopen(record));
      const isUnchanged = file?.size === record.sizeBytes && file.lastModified === record.modifiedMs;
      if (isUnchanged && isWaiting(upload)) this.#attach(upload, file);
    }
    this.#keepFiles();
    this.#advance();
  }

  /** Adds files. A file whose key has a stopped upload continues that one. */
  async add({ bucket, prefix }: Folder, sources: readonly Source[]): Promise<void> {
    const stopped = new Map<string, Upload>();
    for (const upload of this.uploads) {
      if (upload.record.bucket === bucket && !this.#running.has(upload))
        stopped.set(upload.record.key, upload);
    }
    const newCount = sources.filter(({ path }) => !stopped.has(prefix + path)).length;
    if (this.uploads.size + newCount > maxFiles) throw new Error(tooManyFiles);
    const added = sources.map((source) => {
      const record = recordOf({ bucket, key: prefix + source.path }, source);
      const upload: Upload = stopped.get(record.key) ?? { record, state: 'queued' };
      upload.record = { ...record, id: upload.record.id, uploadId: upload.record.uploadId };
      this.uploads.add(upload);
      this.#attach(upload, source.file);
      return upload;
    });
    this.#keepFiles();
    await this.#save(added);
  }

  async pause(uploads: readonly Upload[]): Promise<void> {
    const active = uploads.filter(isActive);
    for (const upload of active) {
      upload.state = 'paused';
      upload.record.isPaused = true;
      this.#running.get(upload)?.stop.abort();
    }
    await this.#save(active);
  }

  /** Continues stopped uploads. For one whose key exists, this is the consent to replace the object. */
  async resume(uploads: readonly Upload[]): Promise<void> {
    for (const upload of uploads) {
      upload.record.mayReplace ||= upload.state === 'exists';
      upload.record.isPaused = false;
      upload.error = undefined;
      if (upload.transfer !== undefined && !isActive(upload)) upload.state = 'queued';
    }
    await this.#save(uploads);
  }

  /** Stops uploads and frees their parts in the store. */
  async cancel(uploads: readonly Upload[]): Promise<void> {
    await this.pause(uploads);
    for (const upload of uploads) this.uploads.delete(upload);
    await inParallel(uploads, async (upload) => {
      await this.#running.get(upload)?.ended;
      await this.#journal.remove(upload.record).catch(this.#journalFailed);
      const { bucket, key, uploadId } = upload.record;
      if (uploadId === undefined) return;
      await s3(this.#session, { bucket, key, method: 'DELETE', query: { uploadId } }).catch(
        (error: unknown) => {
          if (!hasCode(error, 'NoSuchUpload'))
            this.warning = `The parts of ${key} remain stored: ${messageOf(error)}`;
        },
      );
    });
    this.#notify();
  }

  clearFinished(): void {
    this.finished = { count: 0, sizeBytes: 0 };
    this.warning = undefined;
    this.#notify();
  }

  #attach(upload: Upload, file: File): void {
    upload.state = upload.record.isPaused ? 'paused' : 'queued';
    upload.error = undefined;
    upload.transfer = new Transfer(file, {
      session: this.#session,
      slots: this.#slots,
      record: upload.record,
      save: () => this.#save([upload]),
      onProgress: () => this.#notify(),
    });
  }

  async #save(uploads: readonly Upload[]): Promise<void> {
    const records = uploads.filter((upload) => this.uploads.has(upload)).map(({ record }) => record);
    await this.#journal.save(records).catch(this.#journalFailed);
    this.#advance();
  }

  #keepFiles(): void {
    try {
      keepFiles(
        [...this.uploads].flatMap(({ record, transfer }) =>
          transfer ? [[record.id, transfer.file] as const] : [],
        ),
      );
    } catch (error) {
      this.#journalFailed(error);
    }
  }

  /** Starts queued uploads while there is room. */
  #advance(): void {
    this.#notify();
    for (const upload of this.uploads) {
      if (this.#running.size >= maxParallel || this.#session.ended.aborted) return;
      if (upload.state !== 'queued' || upload.transfer === undefined || this.#running.has(upload)) continue;
      const stop = new AbortController();
      const signal = AbortSignal.any([stop.signal, this.#session.ended]);
      const ended = this.#send(upload, { transfer: upload.transfer, signal }).finally(() => {
        this.#running.delete(upload);
        this.#advance();
      });
      this.#running.set(upload, { stop, ended });
    }
  }

  async #send(
    upload: Upload,
    { transfer, signal }: { transfer: Transfer; signal: AbortSignal },
  ): Promise<void> {
    upload.state = 'sending';
    const onRetry = (error: Error | undefined): void => {
      upload.error = error === undefined ? undefined : `${error.message} Retrying…`;
      this.#notify();
    };
    try {
      await runWithRetries(transfer, { signal, onRetry });
    } catch (error) {
      if (!signal.aborted) Object.assign(upload, failureOf(error));
      return;
    }
    this.uploads.delete(upload);
    this.finished.count += 1;
    this.finished.sizeBytes += upload.record.sizeBytes;
    // Browsers limit how often the history may change.
    if (this.finished.count % (maxKeptFiles / 4) === 0) this.#keepFiles();
    this.dispatchEvent(new CustomEvent<ObjectName>('stored', { detail: upload.record }));
    await this.#journal.remove(upload.record).catch(this.#journalFailed);
  }

  readonly #journalFailed = (error: unknown): void => {
    this.warning = `Uploads may not survive a reload: ${messageOf(error)}`;
    this.#notify();
  };

  #notify(): void {
    if (this.#willNotify) return;
    this.#willNotify = true;
    setTimeout(() => {
      this.#willNotify = false;
      this.dispatchEvent(new Event('change'));
    }, notifyMs);
  }
}

export function isActive({ state }: Upload): boolean {
  return state === 'queued' || state === 'sending';
}

function recordOf(name: ObjectName, { file, ...location }: Source): UploadRecord {
  const progress = { uploadId: undefined, isPaused: false, mayReplace: false };
  return {
    ...name,
    ...location,
    ...progress,
    id: randomId(),
    sizeBytes: file.size,
    modifiedMs: file.lastModified,
  };
}

function failureOf(error: unknown): Pick<Upload, 'state' | 'error'> {
  if (hasCode(error, 'PreconditionFailed')) return { state: 'exists' };
  if (hasCode(error, 'AccessDenied')) return { state: 'denied', error: undefined };
  if (error instanceof DOMException)
    return { state: 'needsFile', error: 'The file was changed or cannot be read.' };
  return { state: 'failed', error: messageOf(error) };
}

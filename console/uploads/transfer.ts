import { sha256Of } from '../api/checksum.ts';
import { hasCode, textOf } from '../api/http.ts';
import { confirmedWrite, createUpload } from '../api/object.ts';
import type { Slots } from '../../base/async/slots.ts';
import { inParallel } from '../api/parallel.ts';
import { s3, s3Xml, type S3Request } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { xmlOf } from '../api/xml.ts';
import type { UploadRecord } from './journal.ts';

/** Largest file sent in one request. The gateway closes the connection when it refuses more, and the reason may be lost. */
const maxSingleBytes = 4 * 1024 ** 2;
const minPartBytes = 8 * 1024 ** 2;
const maxParts = 10_000;

interface Part {
  readonly etag: string;
  readonly sha256: string;
}

interface TransferOptions {
  readonly session: Session;
  readonly slots: Slots;
  readonly record: UploadRecord;
  /** Makes changes to the record survive a reload. */
  readonly save: () => Promise<void>;
  readonly onProgress: () => void;
}

/**
 * Sends one file. `run` can be repeated after a failure or a pause, and continues where it stopped.
 *
 * A part that the store already has is used only if its SHA-256 equals that of the same range of this file. Names, sizes
 * and dates are never trusted, so an object can't mix the contents of two files.
 */
export class Transfer {
  readonly file: File;
  readonly #options: TransferOptions;
  readonly #partBytes: number;
  /** Stored parts that are known to hold this file's content, by part number. */
  readonly #parts = new Map<number, Part>();
  #sendingBytes = 0;

  constructor(file: File, options: TransferOptions) {
    this.file = file;
    this.#options = options;
    this.#partBytes = Math.max(minPartBytes, Math.ceil(file.size / maxParts));
  }

  get storedParts(): number {
    return this.#parts.size;
  }

  get sentBytes(): number {
    const count = Math.ceil(this.file.size / this.#partBytes);
    const shortBytes = this.#parts.has(count) ? count * this.#partBytes - this.file.size : 0;
    return this.#parts.size * this.#partBytes - shortBytes + this.#sendingBytes;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { record, slots } = this.#options;
    const object = { bucket: record.bucket, key: record.key, signal };
    if (this.file.size <= maxSingleBytes && record.uploadId === undefined) {
      await slots.run(async () => {
        const headers = { ...this.#condition(), 'x-amz-checksum-sha256': await sha256Of(this.file) };
        await this.#put({ ...object, headers, body: this.file });
      });
      return;
    }
    try {
      await this.#multipart(object);
    } catch (error) {
      // The upload was aborted or changed elsewhere, for example by a lifecycle rule.
      if (!hasCode(error, 'NoSuchUpload', 'InvalidPart')) throw error;
      if (hasCode(error, 'NoSuchUpload')) record.uploadId = undefined;
      this.#parts.clear();
      await this.#multipart(object);
    }
  }

  async #multipart(object: S3Request): Promise<void> {
    const { record, slots, session } = this.#options;
    const isResumed = record.uploadId !== undefined;
    const upload = { ...object, query: { uploadId: record.uploadId ?? (await this.#create()) } };
    const length = Math.max(1, Math.ceil(this.file.size / this.#partBytes));
    const missing = Array.from({ length }, (_, at) => at + 1).filter((number) => !this.#parts.has(number));
    const stored = isResumed && missing.length > 0 ? await listParts(session, upload) : undefined;
    await inParallel(missing, (number) =>
      slots.run(() => this.#sendPart(upload, { number, stored: stored?.get(number) })),
    );
    const headers = { ...this.#condition(), 'x-amz-mp-object-size': String(this.file.size) };
    const body = completion(this.#parts);
    await confirmedWrite(session, {
      ...upload,
      method: 'POST',
      headers,
      body,
      result: 'CompleteMultipartUploadResult',
    });
  }

  async #create(): Promise<string> {
    const { session, record, save } = this.#options;
    const { type } = this.file;
    const headers = {
      'x-amz-checksum-algorithm': 'SHA256',
      ...(type === '' ? {} : { 'content-type': type }),
    };
    const uploadId = await createUpload(session, { ...record, headers });
    record.uploadId = uploadId;
    await save();
    return uploadId;
  }

  async #sendPart(
    upload: S3Request,
    { number, stored }: { number: number; stored: Part | undefined },
  ): Promise<void> {
    upload.signal?.throwIfAborted();
    const body = this.file.slice((number - 1) * this.#partBytes, number * this.#partBytes);
    const sha256 = await sha256Of(body);
    const query = { ...upload.query, partNumber: String(number) };
    const headers = { 'x-amz-checksum-sha256': sha256 };
    const etag =
      stored?.sha256 === sha256 ? stored.etag : await this.#put({ ...upload, query, headers, body });
    this.#parts.set(number, { etag, sha256 });
    this.#options.onProgress();
  }

  /** Sends a body and returns its ETag. */
  async #put(request: S3Request): Promise<string> {
    let countedBytes = 0;
    const onSent = (bytes: number): void => {
      this.#sendingBytes += bytes - countedBytes;
      countedBytes = bytes;
      this.#options.onProgress();
    };
    try {
      const answer = await s3(this.#options.session, { ...request, method: 'PUT', onSent });
      return answer.getResponseHeader('etag') ?? '';
    } finally {
      onSent(0);
    }
  }

  #condition(): Record<string, string> {
    return this.#options.record.mayReplace ? {} : { 'if-none-match': '*' };
  }
}

async function listParts(session: Session, upload: S3Request): Promise<Map<number, Part>> {
  const parts = new Map<number, Part>();
  try {
    for (let marker = '0'; marker !== '';) {
      const query = { ...upload.query, 'part-number-marker': marker, 'encoding-type': 'url' };
      const xml = await s3Xml(session, { ...upload, query });
      for (const part of xml.querySelectorAll('Part')) {
        parts.set(Number(textOf(part, 'PartNumber')), {
          etag: textOf(part, 'ETag'),
          sha256: textOf(part, 'ChecksumSHA256'),
        });
      }
      marker = textOf(xml, 'IsTruncated') === 'true' ? textOf(xml, 'NextPartNumberMarker') : '';
    }
  } catch (error) {
    // A key that may write but not list parts sends them again.
    if (!hasCode(error, 'AccessDenied')) throw error;
  }
  return parts;
}

function completion(parts: ReadonlyMap<number, Part>): string {
  const Part = [...parts]
    .sort(([a], [b]) => a - b)
    .map(([number, { etag, sha256 }]) => ({
      PartNumber: String(number),
      ETag: etag,
      ChecksumSHA256: sha256,
    }));
  return xmlOf('CompleteMultipartUpload', { Part });
}

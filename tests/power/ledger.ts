import { hash, randomBytes } from 'node:crypto';
import type { S3Caller } from '../harness/s3_caller.ts';
import type { Random } from '../sim/random.ts';

const bucket = '/power';
const writers = 6;
const keysOfWriter = 16;
/** Content in the metadata, in one block, and in several stripes. */
const sizes = [100, 1000, 3000, 20_000, 300_000, 1_500_000];
const maxRefusals = 5;
const absent = 'absent';

/** Thrown when the store answers with something else than it has acknowledged. */
export class LostWriteError extends Error {
  override readonly name = 'LostWriteError';
}

/** Writes, replaces and deletes objects, and knows what the store may hold afterwards. */
export class Ledger {
  acknowledged = 0;
  /** For each key, the last acknowledged content and all later ones whose outcome is unknown. */
  readonly #allowed = new Map<string, string[]>();
  readonly #s3: S3Caller;
  readonly #random: Random;

  private constructor(s3: S3Caller, random: Random) {
    this.#s3 = s3;
    this.#random = random;
  }

  static async create(s3: S3Caller, random: Random): Promise<Ledger> {
    const ledger = new Ledger(s3, random);
    await ledger.#call({ method: 'PUT', path: bucket });
    return ledger;
  }

  /** Writes until `isDone`. If a writer fails, its error is thrown when all have ended. */
  async write(isDone: () => boolean): Promise<void> {
    const all = Array.from({ length: writers }, async (_, writer) => {
      let refusals = 0;
      while (!isDone()) {
        await this.#change(`${writer}-${this.#random.below(keysOfWriter)}`).catch((error: unknown) => {
          // These disks are slow on a busy machine. A 503 promises nothing, so its outcome counts as unknown.
          if (!String(error).includes('<Code>ServiceUnavailable<') || ++refusals > maxRefusals) throw error;
        });
      }
    });
    await Promise.allSettled(all);
    await Promise.all(all);
  }

  /**
   * Reads and lists every key.
   * @throws LostWriteError
   */
  async verify(): Promise<void> {
    const listing = (await this.#call({ method: 'GET', path: bucket })).body.toString();
    for (const [key, allowed] of this.#allowed) {
      const { status, body } = await this.#s3.call({ method: 'GET', path: `${bucket}/${key}` });
      const found = status === 200 ? digest(body) : status === 404 ? absent : `status ${status}`;
      if (!allowed.includes(found))
        throw new LostWriteError(`${key} is ${found} instead of ${allowed.join(' or ')}`);
      if (listing.includes(`<Key>${key}</Key>`) === (found === absent))
        throw new LostWriteError(`${key} is ${found}, but the listing disagrees`);
      this.#allowed.set(key, [found]);
    }
  }

  async #change(key: string): Promise<void> {
    const path = `${bucket}/${key}`;
    const body = this.#random.chance(0.15) ? undefined : randomBytes(this.#random.pick(sizes));
    const content = body === undefined ? absent : digest(body);
    this.#allowed.set(key, [...(this.#allowed.get(key) ?? [absent]), content]);
    if (body === undefined) await this.#call({ method: 'DELETE', path });
    else if (this.#random.chance(0.15)) await this.#uploadPart(path, body);
    else await this.#call({ method: 'PUT', path, body });
    this.#allowed.set(key, [content]);
    this.acknowledged++;
  }

  async #uploadPart(object: string, body: Buffer): Promise<void> {
    const begun = await this.#call({ method: 'POST', path: `${object}?uploads` });
    const path = `${object}?uploadId=${/<UploadId>([^<]+)/.exec(begun.body.toString())?.[1] ?? ''}`;
    const { headers } = await this.#call({ method: 'PUT', path: `${path}&partNumber=1`, body });
    const part = `<Part><PartNumber>1</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`;
    await this.#call({
      method: 'POST',
      path,
      body: Buffer.from(`<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`),
    });
  }

  async #call(call: Parameters<S3Caller['call']>[0]): ReturnType<S3Caller['call']> {
    const answer = await this.#s3.call(call);
    // The completion of an upload can fail after its status was sent.
    if (answer.status >= 300 || answer.body.includes('<Error>'))
      throw new Error(`${call.method} ${call.path}: ${answer.status} ${answer.body.toString()}`);
    return answer;
  }
}

function digest(bytes: Buffer): string {
  return `${bytes.length} bytes (${hash('sha256', bytes).slice(0, 16)})`;
}

import { ownText } from '../../base/files/text_file.ts';
import {
  BucketClient,
  contentMd5,
  type BucketAccess,
  type BucketAnswer,
  type BucketCall,
} from '../../s3/client/bucket_client.ts';
import { RequestError } from '../../s3/client/errors.ts';
import { S3Error } from '../../s3/errors.ts';
import { readXml, type XmlElement } from '../../s3/xml/read.ts';
import { ArchiveUnavailableError, type ArchiveStore } from '../../s3db/backup/archive/archive_store.ts';

const callMs = 60_000;
const retryPausesMs = [200, 1000];

/** An archive below a prefix in a bucket of any S3-compatible store. */
export class BucketStore implements ArchiveStore {
  readonly location: string;
  readonly #client: BucketClient;
  readonly #prefix: string;

  /** @param url `https://HOST/BUCKET/PREFIX`, without characters that need escaping */
  constructor(url: URL, access: Omit<BucketAccess, 'urls'>) {
    const [bucket = '', ...folders] = url.pathname.split('/').filter((name) => name !== '');
    this.location = [url.origin, bucket, ...folders].join('/');
    this.#client = new BucketClient({ ...access, urls: [url.origin], retryPausesMs }, bucket);
    this.#prefix = folders.map((folder) => `${folder}/`).join('');
  }

  async list(): Promise<readonly string[]> {
    const names: string[] = [];
    for (let token: string | undefined; ;) {
      const query = { 'list-type': '2', delimiter: '/', prefix: this.#prefix, 'continuation-token': token };
      const page = this.#listing(this.#bodyOf(await this.#send({ method: 'GET', query })));
      for (const object of page.all('Contents'))
        names.push(object.requiredText('Key').slice(this.#prefix.length));
      if (page.text('IsTruncated') !== 'true') return names;
      token = page.requiredText('NextContinuationToken');
    }
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const answer = await this.#send({ method: 'GET', key: this.#prefix + name });
    return answer.status === 404 ? undefined : this.#bodyOf(answer);
  }

  async put(name: string, body: Uint8Array): Promise<void> {
    const headers = contentMd5(body);
    this.#bodyOf(await this.#send({ method: 'PUT', key: this.#prefix + name, headers, body }));
  }

  async delete(name: string): Promise<void> {
    const answer = await this.#send({ method: 'DELETE', key: this.#prefix + name });
    if (answer.status !== 404) this.#bodyOf(answer);
  }

  #listing(body: Buffer): XmlElement {
    try {
      return readXml(body, 'ListBucketResult');
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      throw new ArchiveUnavailableError(`${this.location} did not answer with the listing of a bucket`);
    }
  }

  /** @throws ArchiveUnavailableError unless the request succeeded */
  #bodyOf(answer: BucketAnswer): Buffer {
    if (answer.status >= 200 && answer.status < 300) return answer.body;
    throw new ArchiveUnavailableError(this.#refusal(answer));
  }

  #refusal({ status, body }: BucketAnswer): string {
    const code = /<Code>(\w{1,64})<\/Code>/.exec(ownText(body.subarray(0, 4096)))?.[1];
    return `${this.location} answered ${status} ${code ?? 'without an error code'}`;
  }

  /** Retries after network and server errors, so that one of them doesn't end a replay of thousands of files. */
  async #send(call: BucketCall): Promise<BucketAnswer> {
    try {
      return await this.#client.retrying(async () => {
        const answer = await this.#client.exchange({ ...call, signal: AbortSignal.timeout(callMs) });
        if (answer.status < 500) return answer;
        throw new RequestError(this.#refusal(answer), { code: `status ${answer.status}`, isTransient: true });
      });
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      const { message, reason } = error;
      throw new ArchiveUnavailableError(
        reason === undefined ? message : `${this.location} can't be reached: ${reason}`,
      );
    }
  }
}

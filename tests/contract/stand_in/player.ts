/**
 * Plays scripts against a store, and describes each answer in one line without times and random IDs.
 *
 * A step is `METHOD TARGET | HEADER: VALUE | =BODY`. The target is what follows `/BUCKET/`, and the rest is optional.
 * `$2` stands for the second ID of a version or upload that the store has named. The method `LIST` gets all pages, and
 * `COMPLETE` ends an upload with the parts that were sent. The body `5MiB` has that size.
 */
import { hash } from 'node:crypto';
import { group, texts, type StandInAnswer, type StandInRequest } from '../../../s3/testing/stand_in/wire.ts';

export type Send = (request: StandInRequest) => StandInAnswer | Promise<StandInAnswer>;

const comparedHeader =
  /^(?:etag|content-(?:range|language)|cache-control|x-amz-(?:meta-.*|object-lock-.*|delete-marker|tagging-count|mp-parts-count|server-side-encryption))$/;
const comparedElements = [
  'Key',
  'Value',
  'Prefix',
  'IsLatest',
  'ETag',
  'Size',
  'Status',
  'Mode',
  'Days',
  'RetainUntilDate',
];
const maxPages = 40;

export class Player {
  readonly #send: Send;
  readonly #bucket: string;
  readonly #ids: string[] = [];
  #parts = '';

  constructor(send: Send, bucket: string) {
    this.#send = send;
    this.#bucket = bucket;
  }

  /** Returns what a script calls this ID. */
  nameOf(id: string): string {
    if (id === 'null' || id === '') return id;
    if (!this.#ids.includes(id)) this.#ids.push(id);
    return `$${this.#ids.indexOf(id) + 1}`;
  }

  async play(step: string): Promise<string> {
    const request = this.#parse(step);
    if (request.method === 'LIST') return this.#list({ ...request, method: 'GET' });
    const answer = await this.#send(request);
    const partNumber = /partNumber=(\d+)/.exec(step)?.[1];
    if (step.includes('?uploads')) this.#parts = request.method === 'POST' ? '' : this.#parts;
    else if (request.method === 'PUT' && partNumber !== undefined)
      this.#parts += group('Part', { PartNumber: partNumber, ETag: answer.headers['etag'] });
    return this.#describe(request, answer);
  }

  #parse(step: string): StandInRequest {
    const [start = '', ...rest] = step.split(' | ');
    const [method = '', path = ''] = start.split(' ');
    const target = `/${this.#bucket}${/^[^?]/.test(path) ? '/' : ''}${path}`.replace(
      /\$(\d+)/g,
      (_, n) => this.#ids[Number(n) - 1] ?? 'unknown',
    );
    let text = rest.at(-1)?.startsWith('=') === true ? rest.pop()!.slice(1) : '';
    if (method === 'COMPLETE')
      text = `<CompleteMultipartUpload>${text || this.#parts}</CompleteMultipartUpload>`;
    const body = text === '5MiB' ? Buffer.alloc(5 * 1024 ** 2, 'large') : Buffer.from(text);
    const headers = {
      ...(method === 'PUT' && { 'content-md5': hash('md5', body, 'base64') }),
      ...Object.fromEntries(rest.map((line) => line.split(': ') as [string, string])),
    };
    return { method: method === 'COMPLETE' ? 'POST' : method, target, headers, body };
  }

  async #list(request: StandInRequest): Promise<string> {
    const pages: string[] = [];
    for (let markers = ''; pages.length < maxPages;) {
      const answer = await this.#send({ ...request, target: request.target + markers });
      pages.push(this.#describe(request, answer));
      const text = (name: string): string => encodeURIComponent(texts(answer.body, name).at(-1) ?? '');
      if (text('IsTruncated') !== 'true') break;
      if (request.target.includes('versions'))
        markers = `&key-marker=${text('NextKeyMarker')}&version-id-marker=${text('NextVersionIdMarker')}`;
      else if (request.target.includes('list-type'))
        markers = `&continuation-token=${text('NextContinuationToken')}`;
      else markers = `&marker=${text('NextMarker') || text('Key')}`;
    }
    // A store may learn only from an empty page that the listing has ended.
    return pages.filter((page, i) => i === 0 || page !== '200 list').join(' + ');
  }

  #describe({ method, target }: StandInRequest, { status, headers, body }: StandInAnswer): string {
    const isAttribute = /\?(?:tagging|retention|legal-hold)/.test(target);
    const words = [String(status), isAttribute ? '' : this.nameOf(headers['x-amz-version-id'] ?? '')];
    // SeaweedFS guesses the type of an object that was written without one.
    const type = (headers['content-type'] ?? '').replace(
      /^(?:text\/plain.*|httpd\/unix-directory)$/,
      'application/octet-stream',
    );
    const isContent = status < 300 && ['GET', 'HEAD'].includes(method) && 'etag' in headers;
    const isXml = !isContent && body.includes('<');
    for (const [name, value] of Object.entries(headers).sort()) {
      if (status < 300 ? comparedHeader.test(name) && !isXml : name === 'x-amz-delete-marker')
        words.push(`${name.replace('x-amz-', '')}=${value}`);
    }
    if (isContent)
      words.push(type, `${headers['content-length']}B`, body.length > 50 ? hash('md5', body) : String(body));
    else if (status >= 300) words.push(...texts(body, 'Code'));
    else if (isXml) words.push(...this.#describeDocument(String(body)));
    return (
      words
        .filter((word) => word !== '')
        .join(' ')
        .replace(/\b([\da-f]{6})[\da-f]{26}\b/g, '$1')
        // A default retention ends at a time that depends on the clock. Scripts name only times after 2100.
        .replace(/20\d\d-[\d-]{5}T[\d:.]+Z/g, 'SOON')
    );
  }

  #describeDocument(xml: string): string[] {
    const root = /<(\w+)/.exec(xml)?.[1] ?? '';
    if (!root.startsWith('List'))
      return [root, ...this.#values(root.endsWith('UploadResult') ? xml.replace(/<Key>[^<]*/, '') : xml)];
    const entries = [
      /<(Version|DeleteMarker|Contents|Upload)>.*?<\/\1>/gs,
      /<(CommonPrefixes)>.*?<\/\1>/gs,
    ].flatMap((pattern) => [...xml.matchAll(pattern)]);
    return [
      'list',
      ...entries.map(
        ([entry, name]) =>
          `(${this.#values(name === 'DeleteMarker' ? entry.replace(/<(?:Size|ETag)>/g, '') : entry).join(' ')})`,
      ),
    ];
  }

  #values(xml: string): string[] {
    return [
      ...comparedElements.flatMap((name) => texts(xml, name)),
      ...['VersionId', 'UploadId'].flatMap((name) => texts(xml, name)).map((id) => this.nameOf(id)),
    ];
  }
}

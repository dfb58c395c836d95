/**
 * A minimal HTTPS server of Node.js that hashes request bodies and checks no signature. It shows what Node.js itself costs
 * on one thread. It stores nothing, unless it gets the options of a store (`bare/README.md`). An answer has the size that
 * `?size=` names, or else that of the last upload to its folder. A listing is a fixed page.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { BareStore, type StoreOptions } from './bare/store.ts';

const [cert, key, storeFile] = process.argv.slice(2);
if (cert === undefined || key === undefined) throw new Error('usage: bare_server.ts CERT KEY [STORE]');
const store =
  storeFile === undefined
    ? undefined
    : await BareStore.open(JSON.parse(readFileSync(storeFile, 'utf8')) as StoreOptions);
const answers = new Map<number, Buffer>();
const sizeOfFolder = new Map<string, number>();
const entry = '<Contents><Key>small/000000</Key></Contents>'.padEnd(250);
const page = Buffer.from(entry.repeat(1000));

const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (request, response) => {
  const [path = '', query = ''] = (request.url ?? '/').split('?');
  const folder = path.slice(0, path.lastIndexOf('/'));
  if (request.method === 'PUT' || request.method === 'POST') {
    sizeOfFolder.set(folder, Number(request.headers['content-length'] ?? 0));
    const hash = createHash('md5');
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => {
      hash.update(chunk);
      if (store !== undefined) chunks.push(chunk);
    });
    request.on('end', () => {
      response.setHeader('etag', hash.digest('hex'));
      if (store === undefined) response.end();
      else void store.put(path, chunks).then(() => response.end());
    });
    return;
  }
  if (query.includes('list-type=')) {
    response.end(page);
    return;
  }
  const sizeBytes = Number(new URLSearchParams(query).get('size') ?? sizeOfFolder.get(folder) ?? 0);
  response.setHeader('content-length', sizeBytes);
  if (store !== undefined) {
    // Node.js drops what is written in answer to HEAD.
    void (request.method === 'HEAD' ? store.head(path) : store.get(path, sizeBytes)).then((pieces) => {
      for (const piece of pieces) response.write(piece, () => bufferPool.sent(piece));
      response.end();
    });
    return;
  }
  const body = answers.get(sizeBytes) ?? Buffer.alloc(sizeBytes, 1);
  answers.set(sizeBytes, body);
  response.end(request.method === 'HEAD' ? undefined : body);
});
server.listen(0, '127.0.0.1', () => {
  const address = server.address();
  if (address !== null && typeof address === 'object')
    process.stdout.write(`s3d ready https://127.0.0.1:${address.port}\n`);
});

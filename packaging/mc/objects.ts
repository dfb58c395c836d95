/** Commands that list and read objects, and that put the first files into a bucket. */
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import mime from 'mime';
import type { RemotePage } from '../../backend/remotes/remote.ts';
import type { BucketCall } from '../../s3/client/bucket_client.ts';
import { readListing } from '../../s3/client/listing.ts';
import { readInput, say, type Call, type Command } from './command.ts';
import { findAlias } from './config.ts';
import { openPath, openTarget, unless, type Target } from './connection.ts';

export const objectCommands: readonly Command[] = [
  { names: ['ls'], usage: 'TARGET', flags: ['recursive,r'], run: list },
  {
    names: ['stat'],
    usage: 'TARGET',
    run: async (call) => {
      const { client, key } = await openPath(call, call.args[0] ?? '');
      const { headers } = await client.send({ method: 'HEAD', ...(key !== '' && { key }) });
      say(`Name: ${key || client.bucket}`);
      if (key !== '') say(`Size: ${headers['content-length']} B\nETag: ${headers.etag}`);
    },
  },
  {
    names: ['cat'],
    usage: 'TARGET',
    run: async (call) => {
      const { client, key } = await openObject(call);
      await pipeline(await client.open({ method: 'GET', key }), process.stdout);
    },
  },
  { names: ['pipe'], usage: 'TARGET', run: async (call) => put(await openObject(call), await readInput()) },
  { names: ['cp'], usage: 'FILE... TARGET', flags: ['recursive,r'], run: copy },
  {
    names: ['mirror'],
    usage: 'FOLDER TARGET',
    flags: ['overwrite'],
    run: async (call) =>
      upload(call.args[0] ?? '', {
        ...(await openDestination(call)),
        isRecursive: true,
        overwrites: call.has('overwrite'),
      }),
  },
];

export function asFolder(key: string): string {
  return key === '' || key.endsWith('/') ? key : `${key}/`;
}

async function openObject(call: Call): Promise<Target> {
  const target = await openPath(call, call.args[0] ?? '');
  if (target.key === '') throw new Error(`'${call.args[0]}' names no object`);
  return target;
}

async function readPage({ client, key }: Target, query: BucketCall['query']): Promise<RemotePage> {
  const { text } = await client.send({
    method: 'GET',
    query: { ...query, prefix: key, 'encoding-type': 'url' },
  });
  return readListing(text);
}

async function isFolder({ client, key }: Target): Promise<boolean> {
  if (key === asFolder(key)) return true;
  return (await readPage({ client, key: asFolder(key) }, { 'max-keys': '1' })).versions.length > 0;
}

async function list(call: Call): Promise<void> {
  const target = await openTarget(call, call.args[0] ?? '');
  const { client } = target;
  // Scripts cut these columns.
  const show = (timeMs: number, rest: string): void =>
    say(`[${new Date(timeMs).toISOString().slice(0, 19).replace('T', ' ')} UTC] ${rest}`);
  if (client.bucket === '') {
    if (call.has('recursive')) throw new Error('--recursive needs a bucket');
    const answer = await client.document({ method: 'GET' }, 'ListAllMyBucketsResult');
    for (const bucket of answer.all('Buckets').flatMap((all) => all.all('Bucket')))
      show(Date.parse(bucket.requiredText('CreationDate')), `    0B ${bucket.requiredText('Name')}/`);
    return;
  }
  const key = (await isFolder(target)) ? asFolder(target.key) : target.key;
  const cut = key.lastIndexOf('/') + 1;
  let marker: string | undefined;
  do {
    const page = await readPage(
      { client, key },
      { marker, delimiter: call.has('recursive') ? undefined : '/' },
    );
    for (const one of page.versions)
      show(one.mtimeMs, `${String(one.sizeBytes).padStart(5)}B ${one.storageClass} ${one.key.slice(cut)}`);
    for (const prefix of page.prefixes) show(Date.now(), `    0B ${prefix.slice(cut)}`);
    marker = page.next?.keyMarker;
  } while (marker !== undefined);
}

async function put(
  { client, key }: Target,
  body: NonNullable<BucketCall['body']>,
  name = key,
): Promise<void> {
  const headers = { 'content-type': mime.getType(name) ?? 'application/octet-stream' };
  await client.send({ method: 'PUT', key, headers, body });
  say(`${client.bucket}/${key} is written.`);
}

/** Opens the last argument of a command that uploads the others. */
async function openDestination(call: Call): Promise<Target> {
  for (const source of call.args.slice(0, -1))
    if ((await findAlias(call, source)) !== undefined)
      throw new Error("this is s3d's mc, which copies only local files; 'mc cat' reads an object");
  return openPath(call, call.args.at(-1) ?? '');
}

async function upload(
  path: string,
  target: Target & { readonly isRecursive: boolean; readonly overwrites: boolean },
): Promise<void> {
  const { client, key } = target;
  const found = await stat(path);
  if (found.isDirectory() && target.isRecursive) {
    for (const name of await readdir(path))
      await upload(join(path, name), { ...target, key: asFolder(key) + name });
    return;
  }
  if (!found.isFile() || key === asFolder(key))
    throw new Error(`${path} must be a file, or else a folder for 'mirror' or --recursive`);
  if (target.overwrites || (await unless(['status 404'], client.send({ method: 'HEAD', key }))) === undefined)
    await put(target, { pieces: createReadStream(path), length: found.size }, path);
  else say(`${client.bucket}/${key} exists, and stays as it is.`);
}

async function copy(call: Call): Promise<void> {
  const sources = call.args.slice(0, -1);
  const target = await openDestination(call);
  const isRecursive = call.has('recursive');
  const isInto = sources.length > 1 || isRecursive || (await isFolder(target));
  for (const source of sources) {
    // A folder with a slash at its end stands for its content.
    const name = /(?:^|\/)\.{0,2}$/.test(source) ? '' : basename(source);
    const key = isInto ? asFolder(target.key) + name : target.key;
    await upload(source, { ...target, key, isRecursive, overwrites: true });
  }
}

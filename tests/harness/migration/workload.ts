/** One step of a client that uses s3d during the move. Each answer is checked against the model. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Random } from '../../sim/random.ts';
import { checkContent, historiesOf, listed, type Folder, type Version } from './model.ts';
import type { Request } from './plain_client.ts';
import type { Target } from './target.ts';

/** A server that may be killed at any time. */
export type Served = Pick<Target, 'attempt' | 'read'>;

interface Step {
  readonly target: Served;
  readonly folder: Folder;
  readonly random: Random;
  readonly key: string;
  readonly versions: readonly Version[];
  readonly isMinioDialect: boolean;
}

interface StepOptions extends Pick<Step, 'folder' | 'random'> {
  readonly onlyReads?: boolean;
  /** Whether s3d answers as MinIO does, which is the default on MinIO's disks. */
  readonly isMinioDialect?: boolean;
}

export async function takeStep(
  target: Served,
  { folder, random, onlyReads = false, isMinioDialect = false }: StepOptions,
): Promise<void> {
  // MinIO refuses names with two slashes in a row, and SeaweedFS takes them for other names.
  const newKey = `${folder.prefix}${random.pick(['new-', isMinioDialect ? 'in/new-' : '/object-'])}${random.below(25)}`;
  const key = random.chance(0.1) ? newKey : random.pick([...folder.keys.keys()]);
  const step = random.pick([
    read,
    read,
    readVersion,
    listObjects,
    listVersions,
    ...(onlyReads ? [] : [write, remove, removeVersion]),
  ]);
  await step({ target, folder, random, key, versions: folder.keys.get(key) ?? [], isMinioDialect });
}

async function read({ target, folder: { bucket }, key, versions: [current] }: Step): Promise<void> {
  const answer = await target.read((client) => client.send('GET', { bucket, key }));
  if (current?.digest === undefined) assert.equal(answer.status, 404, `${bucket}/${key}: ${answer.status}`);
  else checkContent(answer, current);
}

async function readVersion({ target, folder: { bucket }, key, versions }: Step): Promise<void> {
  const version = versions.findLast(({ digest }) => digest !== undefined);
  if (version === undefined) return;
  const query = { versionId: version.id };
  checkContent(await target.read((client) => client.send('GET', { bucket, key, query })), version);
}

async function listObjects({ target, folder, random }: Step): Promise<void> {
  const options = { prefix: folder.prefix, pageSize: random.pick([7, 1000]), isCurrent: true };
  assert.deepEqual(
    await target.read((client) => client.list(folder.bucket, options)),
    historiesOf(folder).flatMap(([current]) =>
      current?.digest === undefined ? [] : { ...listed(current), id: '' },
    ),
  );
}

async function listVersions({ target, folder, random }: Step): Promise<void> {
  const options = { prefix: folder.prefix, pageSize: random.pick([7, 1000]) };
  assert.deepEqual(
    await target.read((client) => client.list(folder.bucket, options)),
    historiesOf(folder).flat().map(listed),
  );
}

async function write(step: Step): Promise<void> {
  const { random, versions } = step;
  const body = randomBytes(random.between(16, 8000));
  const mustBeNew = random.chance(0.3);
  const request = { method: 'PUT', body, headers: mustBeNew ? { 'if-none-match': '*' } : {} };
  if (mustBeNew && versions[0]?.digest !== undefined)
    return change(step, { request, status: 412, kept: versions });
  const added = { etag: `"${hash('md5', body)}"`, sizeBytes: body.length, digest: hash('sha256', body) };
  return change(step, { request, status: 200, added, kept: keepsVersions(step) ? versions : [] });
}

/** MinIO gives the name of a folder only the `null` version, also in a bucket with versioning. */
function keepsVersions({ folder, key, isMinioDialect }: Step): boolean {
  return folder.bucket !== 'plain' && !(isMinioDialect && key.endsWith('/'));
}

async function remove(step: Step): Promise<void> {
  // MinIO adds a marker only on top of an object.
  const addsMarker = !step.isMinioDialect || step.versions[0]?.digest !== undefined;
  const effect = keepsVersions(step)
    ? { ...(addsMarker && { added: { etag: '', sizeBytes: 0 } }), kept: step.versions }
    : { kept: [] };
  return change(step, { request: { method: 'DELETE' }, status: 204, ...effect });
}

async function removeVersion(step: Step): Promise<void> {
  const { random, versions } = step;
  if (versions.length === 0) return;
  const version = random.pick(versions);
  const request = { method: 'DELETE', query: { versionId: version.id } };
  if (Object.keys(version.headers ?? {}).some((name) => name.startsWith('x-amz-object-lock')))
    return change(step, { request, status: 403, kept: versions });
  return change(step, { request, status: 204, kept: versions.filter((one) => one !== version) });
}

interface Change {
  readonly request: Omit<Request, 'bucket'> & { readonly method: string };
  readonly status: number;
  /** The new version on top. The store chooses its ID and time. */
  readonly added?: Pick<Version, 'etag' | 'sizeBytes' | 'digest'>;
  readonly kept: readonly Version[];
}

/** Sends a change and updates the model. A change that a kill cut off must have been made wholly or not at all. */
async function change(
  { target, folder, key, versions }: Step,
  { request, status, added, kept }: Change,
): Promise<void> {
  const { bucket } = folder;
  const answer = await target.attempt((client) => client.send(request.method, { ...request, bucket, key }));
  if (answer !== undefined)
    assert.equal(
      answer.status,
      status,
      `${request.method} ${bucket}/${key}: ${answer.status} ${answer.body.toString()}`,
    );
  const found = (await target.read((client) => client.list(bucket, { prefix: key }))).filter(
    (one) => one.key === key,
  );
  if (answer === undefined && isDeepStrictEqual(found, versions.map(listed))) return;
  const id = String(answer?.headers['x-amz-version-id'] ?? found[0]?.id);
  const expected =
    added === undefined ? kept : [{ ...added, key, id, timeMs: found[0]?.timeMs ?? 0 }, ...kept];
  assert.deepEqual(found, expected.map(listed));
  folder.keys.set(key, expected);
}

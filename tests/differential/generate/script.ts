/** The phases of an episode. Each yields its steps, and gets MinIO's answers back. */
import { sourceKeys } from '../../harness/migration/sources.ts';
import { Random } from '../../sim/random.ts';
import {
  element,
  succeeded,
  type Actor,
  type Answer,
  type Draft,
  type Fields,
  type Step,
  type Subject,
  type World,
} from '../step.ts';
import { bucketOperations, listingOperations, versioning } from './buckets.ts';
import { some, withMd5, type Operations } from './draw.ts';
import { drawKeys } from './keys.ts';
import { objectOperations, putObject, uploadOperations } from './objects.ts';
import { drawBucketPolicy, drawConditionHeaders, drawIdentityPolicy } from './policies.ts';

export type Script<Result = void> = Generator<Step, Result, Answer>;

const root: Actor = { kind: 'root', keys: sourceKeys, policies: [] };
const anonymous: Actor = { kind: 'anonymous', policies: [] };
const secretAccessKey = 'secret-of-a-generated-user';
const impostors: Actor[] = ['nobody', sourceKeys.accessKeyId].map((accessKeyId) => ({
  kind: 'unknown',
  keys: { accessKeyId, secretAccessKey },
  policies: [],
}));

/** Returns each operation as many times as its weight says. */
function lots(operations: Operations): [string, Operations[string][1]][] {
  return Object.entries(operations).flatMap(([name, [weight, draw]]) =>
    Array.from({ length: weight }, (): [string, typeof draw] => [name, draw]),
  );
}

const objectLots = lots(objectOperations);
const commonLots = lots({ ...objectOperations, ...uploadOperations, ...listingOperations });
const bucketLots = lots(bucketOperations);
const bucketShare: Record<Subject, number> = { access: 0.15, objects: 0, keys: 0, settings: 0.6 };

export function newWorld(seed: number, subject: Subject): World {
  const random = new Random(seed);
  const name = `e${seed}-`;
  return {
    random,
    subject,
    name,
    keys: drawKeys(random, { subject, name }),
    buckets: [],
    actors: [root, anonymous],
    versions: [],
    uploads: [],
  };
}

function step(operation: string, draft: Draft): Step {
  return {
    operation,
    actor: root,
    signing: 'header',
    bucket: '',
    key: '',
    query: {},
    headers: {},
    body: '',
    ...draft,
  };
}

function admin(route: string, { query = {}, body = '' }: { query?: Fields; body?: object | string }): Step {
  return step(route, {
    method: 'PUT',
    bucket: 'minio',
    key: `admin/v3/${route}`,
    query,
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });
}

/** Makes buckets, objects and users. Across a switch, only MinIO gets these steps. */
export function* fill(world: World): Script {
  const { random } = world;
  for (const bucket of [`${world.name}a`, `${world.name}b`]) {
    const kind = random.pick(['plain', 'plain', 'versioned', 'suspended', 'locked'] as const);
    world.buckets.push({ name: bucket, kind });
    yield step('CreateBucket', {
      method: 'PUT',
      bucket,
      headers: kind === 'locked' ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {},
    });
    if (kind === 'versioned' || kind === 'suspended') yield setVersioning(bucket, 'Enabled');
  }
  for (let count = 0; count < 8; count++) yield step('PutObject', putObject(world));
  for (const { name, kind } of world.buckets)
    if (kind === 'suspended') yield setVersioning(name, 'Suspended');
  for (let count = 0; count < 10; count++) yield drawStep(world, objectLots);
  if (world.subject === 'access') yield* grantAccess(world);
}

function setVersioning(bucket: string, status: string): Step {
  return step('PutBucketVersioning', {
    method: 'PUT',
    bucket,
    query: { versioning: '' },
    ...withMd5(versioning(status)),
  });
}

function* grantAccess(world: World): Script {
  const { random, actors } = world;
  for (const { name: bucket } of world.buckets)
    if (random.chance(0.6))
      yield step('PutBucketPolicy', {
        method: 'PUT',
        bucket,
        query: { policy: '' },
        body: drawBucketPolicy(world, bucket),
      });
  for (const accessKey of [`${world.name}user0`, `${world.name}user1`]) {
    yield admin('add-user', {
      query: { accessKey },
      body: { secretKey: secretAccessKey, status: 'enabled' },
    });
    const policies = random.chance(0.9)
      ? yield* attachPolicy(world, { name: accessKey, isGroup: false })
      : [];
    if (random.chance(0.3)) {
      const group = `${accessKey}-group`;
      yield admin('update-group-members', { body: { group, members: [accessKey], isRemove: false } });
      policies.push(...(yield* attachPolicy(world, { name: group, isGroup: true })));
    }
    actors.push({ kind: 'user', keys: { accessKeyId: accessKey, secretAccessKey }, policies });
  }
  // Not in every episode, because MinIO seals its answer with Argon2.
  if (!random.chance(0.4)) return;
  const parent = random.pick(actors.filter(({ keys }) => keys !== undefined));
  const policies = random.chance(0.7) ? [drawIdentityPolicy(world)] : [];
  const accessKey = `${world.name}key`;
  const body = {
    targetUser: parent.keys?.accessKeyId,
    accessKey,
    secretKey: secretAccessKey,
    policy: policies.map((text): unknown => JSON.parse(text))[0],
  };
  if (succeeded(yield admin('add-service-account', { body })))
    actors.push({ kind: 'service', keys: { accessKeyId: accessKey, secretAccessKey }, policies, parent });
}

function* attachPolicy(
  world: World,
  { name, isGroup }: { name: string; isGroup: boolean },
): Script<string[]> {
  const isBuiltIn = world.random.chance(0.15);
  const policyName = isBuiltIn ? world.random.pick(['readonly', 'readwrite', 'writeonly']) : name;
  const body = isBuiltIn ? policyName : drawIdentityPolicy(world);
  if (!isBuiltIn && !succeeded(yield admin('add-canned-policy', { query: { name }, body }))) return [];
  yield admin('set-user-or-group-policy', {
    query: { policyName, userOrGroup: name, isGroup: String(isGroup) },
  });
  return [body];
}

function* assumeRole(world: World): Script {
  const parent = world.random.pick(world.actors.filter(({ keys }) => keys !== undefined));
  const fields: Fields = {
    Action: 'AssumeRole',
    Version: '2011-06-15',
    ...some(world, 0.7, { Policy: [drawIdentityPolicy(world)] }),
    ...some(world, 0.4, {
      RoleArn: ['arn:xxx:xxx:xxx:xxxx', 'arn:aws:iam::123456789012:role/made-up', 'dummy'],
      RoleSessionName: ['anything', 'a b'],
      DurationSeconds: ['3600', '86400', '900', '31536000', '899', '31536001'],
    }),
  };
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const answer = yield step('AssumeRole', {
    method: 'POST',
    actor: parent,
    headers,
    body: new URLSearchParams(fields).toString(),
  });
  if (!succeeded(answer)) return;
  const keys = {
    accessKeyId: element(answer, 'AccessKeyId')!,
    secretAccessKey: element(answer, 'SecretAccessKey')!,
    sessionToken: element(answer, 'SessionToken')!,
  };
  world.actors.push({
    kind: 'session',
    keys,
    policies: fields['Policy'] === undefined ? [] : [fields['Policy']],
    parent,
  });
}

function drawStep(world: World, from: typeof commonLots): Step {
  for (;;) {
    const [operation, draw] = world.random.pick(from);
    const draft = draw(world);
    if (draft !== undefined) return step(operation, draft);
  }
}

/** Sends random requests, and then reads the state. */
export function* play(world: World): Script {
  const { random, subject } = world;
  for (let count = 0; count < 100; count++) {
    if (subject === 'access' && count % 50 === 0) yield* assumeRole(world);
    const drawn = drawStep(world, random.chance(bucketShare[subject]) ? bucketLots : commonLots);
    const actor = subject === 'access' ? random.pick(random.chance(0.02) ? impostors : world.actors) : root;
    if (drawn.signing === 'form') yield { ...drawn, actor };
    else {
      const signing = random.chance(0.8)
        ? 'header'
        : random.pick(['presigned', 'presigned', 'v2', 'presigned-v2'] as const);
      const headers =
        subject === 'access'
          ? drawConditionHeaders(world)
          : some(world, 0.03, { origin: ['https://app.example'] });
      yield { ...drawn, actor, signing, headers: { ...drawn.headers, ...headers } };
    }
    if (world.nextPage !== undefined) yield world.nextPage;
  }
  yield* readState(world);
}

function* readState({ buckets, versions }: World): Script {
  for (const { name: bucket } of buckets)
    yield step('ListObjectVersions', { method: 'GET', bucket, query: { versions: '' } });
  for (const { bucket, key, id } of new Map(
    versions.map((version) => [`${version.bucket}/${version.key}/${version.id}`, version]),
  ).values()) {
    const { headers } = yield step('GetObject', { method: 'GET', bucket, key, query: { versionId: id } });
    if ('x-amz-tagging-count' in headers)
      yield step('GetObjectTagging', { method: 'GET', bucket, key, query: { versionId: id, tagging: '' } });
  }
}

/** Notes what MinIO's answer tells about the state. */
export function learn(world: World, { step: sent, answer }: { step: Step; answer: Answer }): void {
  world.nextPage = undefined;
  if (!succeeded(answer)) return;
  const { operation, bucket, key, query } = sent;
  const etag = answer.headers['etag'] ?? element(answer, 'ETag')?.replaceAll('&#34;', '"') ?? '';
  const known = world.buckets.find(({ name }) => name === bucket);
  const upload = world.uploads.find(({ id }) => id === query['uploadId']);
  if (/^(?:(?:Put|Post|Copy|Delete)Object|CompleteMultipartUpload)$/.test(operation))
    world.versions.push({ bucket, key, etag, id: answer.headers['x-amz-version-id'] ?? 'null' });
  if (operation === 'CreateMultipartUpload')
    world.uploads.push({ bucket, key, id: element(answer, 'UploadId')!, parts: new Map() });
  if (operation.startsWith('UploadPart')) upload?.parts.set(query['partNumber']!, etag);
  // Some ended uploads stay, so that they get further requests.
  else if (upload && sent.method !== 'GET' && world.random.chance(0.8))
    world.uploads.splice(world.uploads.indexOf(upload), 1);
  if (operation === 'CreateBucket' && !known)
    world.buckets.push({
      name: bucket,
      kind: sent.headers['x-amz-bucket-object-lock-enabled'] === 'true' ? 'locked' : 'plain',
    });
  if (known && /^(?:Put|Delete)BucketPolicy$/.test(operation)) known.policy = sent.body;
  if (known && operation === 'PutBucketObjectLock') known.hasDefaultRetention = sent.body.includes('<Rule>');
  if (known && operation === 'DeleteBucket') {
    known.wasDeleted = true;
    // MinIO would keep them for a new bucket of that name.
    world.uploads.length = 0;
  }
  if (/^PutBucket(?:Versioning|ObjectLock)$/.test(operation))
    for (const open of world.uploads) if (open.bucket === bucket) open.predatesSettings = true;
  const token = element(answer, 'NextContinuationToken');
  if (token !== undefined) world.nextPage = { ...sent, query: { ...query, 'continuation-token': token } };
}

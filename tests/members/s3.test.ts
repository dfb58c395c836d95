import * as sdk from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { staticAccounts } from '../../auth/static_credentials.ts';
import { checksumAlgorithms, Checksums } from '../../backend/content/checksums/checksums.ts';
import { Keyring } from '../../backend/content/encryption/keyring.ts';
import { openFixture } from '../../backend/engine/testing/fixture.ts';
import { RequestHeaders } from '../../s3/http/headers.ts';
import { Query } from '../../s3/http/query.ts';
import { routes } from '../../s3/routes.ts';
import { alice, aliceOwner, createHarness, openHarness, region } from '../../s3/testing/harness.ts';
import { TestRemotes } from '../../s3/testing/remotes.ts';
import { XmlElement } from '../../s3/xml/read.ts';
import { settings } from './s3_settings.ts';
import { s3Table } from './s3_table.ts';
import { clientOptions, Survey, watch, type Fields } from './survey.ts';

const object = { Bucket: 'data', Key: 'key', Body: 'text', CopySource: 'data/source?versionId=null' };
const email = 'alice@example.test';
const served = routes.map(({ operation }) => operation.name);

test('each member of S3 is handled, refused or harmless', async () => {
  const survey = await openSurvey();
  await createBuckets(survey);
  await writeSettings(survey);
  await writeObjects(survey);
  await rename(survey);
  await listAll(survey);
  await deleteAll(survey);
  const input = { ...object, Id: 'a', AnnotationName: 'a', RequestRoute: 'a' };
  for (const name of survey.missing) {
    // The SDK signs this one for another service.
    const outcome =
      name === 'WriteGetObjectResponse' ? '400 AuthorizationHeaderMalformed' : '501 NotImplemented';
    await survey.call(name, input, { outcome });
  }
  await survey.check('s3.txt');
});

async function createBuckets(survey: Survey): Promise<void> {
  const CreateBucketConfiguration = { LocationConstraint: region, Tags: [{ Key: 'a', Value: '1' }] };
  await survey.call('CreateBucket', { Bucket: 'deleted', CreateBucketConfiguration });
  for (const name of ['HeadBucket', 'GetBucketLocation', 'GetBucketAccelerateConfiguration'])
    await survey.call(name, object);
  for (const kind of ['Analytics', 'IntelligentTiering', 'Inventory', 'Metrics']) {
    await survey.call(`ListBucket${kind}Configurations`, object);
    const outcome = '404 NoSuchConfiguration';
    await survey.call(`GetBucket${kind}Configuration`, { ...object, Id: 'a' }, { outcome });
  }
}

async function writeSettings(survey: Survey): Promise<void> {
  const Grants = [{ Grantee: { Type: 'AmazonCustomerByEmail', EmailAddress: email }, Permission: 'READ' }];
  for (const name of ['PutBucketAcl', 'PutObjectAcl'])
    await survey.call(name, { ...object, AccessControlPolicy: { Owner: { ID: alice.accountId }, Grants } });
  for (const [name, member, ...values] of settings) {
    for (const value of values) {
      await survey.call(`Put${name}`, { ...object, [member]: value });
      const output = await survey.call(`Get${name}`, object);
      expect.soft({ [member]: output, ...output }, name).toMatchObject({ [member]: value });
    }
  }
  await survey.call('GetBucketPolicyStatus', object);
}

async function writeObjects(survey: Survey): Promise<void> {
  const kept = {
    ...{ CacheControl: 'no-cache', ContentDisposition: 'inline', ContentEncoding: 'identity' },
    ...{ ContentLanguage: 'en', ContentType: 'text/plain', Expires: new Date('2140-01-01') },
    ...{ Metadata: { a: '1' }, WebsiteRedirectLocation: '/a', StorageClass: 'STANDARD_IA' },
    ...{ ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2140-01-01') },
    ...{ ObjectLockLegalHoldStatus: 'ON', ServerSideEncryption: 'AES256' },
  };
  const replace = { MetadataDirective: 'REPLACE', TaggingDirective: 'REPLACE' };
  await writeInEachWay(survey, { ...kept, ...replace, Tagging: 'a=1' }, { ...kept, TagCount: 1 });
  for (const name of ['GetObject', 'HeadObject']) await survey.call(name, { ...object, PartNumber: 1 });
  const customer = { SSECustomerAlgorithm: 'AES256' };
  await writeInEachWay(survey, { ...customer, SSECustomerKey: new Uint8Array(32) }, customer);
  const checksums = await Checksums.load();
  for (const ChecksumAlgorithm of checksumAlgorithms) {
    const summer = checksums.create(ChecksumAlgorithm);
    summer.update(Buffer.from(object.Body));
    const name = `Checksum${ChecksumAlgorithm}`;
    const sum = Buffer.from(summer.digest()).toString('base64');
    await writeInEachWay(survey, { ChecksumAlgorithm, [name]: sum }, { [name]: expect.any(String) });
  }
  await survey.call('RestoreObject', object, { outcome: '403 InvalidObjectState' });
}

/** Writes an object at once, as a copy and in parts, and reads it back each time. */
async function writeInEachWay(survey: Survey, fields: Fields, expected: Fields): Promise<void> {
  const input = { ...object, ...fields, ChecksumMode: 'ENABLED' };
  const readBack = async (): Promise<void> => {
    expect.soft(await survey.call('HeadObject', input)).toMatchObject(expected);
  };
  await survey.call('PutObject', input);
  await readBack();
  await survey.call('CopyObject', input);
  await readBack();
  const { UploadId } = await survey.call('CreateMultipartUpload', input);
  const upload = { ...input, UploadId, PartNumber: 1 };
  await survey.call('UploadPartCopy', upload);
  const part = await survey.call('UploadPart', upload);
  await survey.call('ListParts', upload);
  const MultipartUpload = { Parts: [{ ...part, PartNumber: 1 }] };
  // The checksum of the part isn't that of the whole object.
  const withoutSum = Object.fromEntries(
    Object.entries(upload).filter(([name]) => !name.startsWith('Checksum')),
  );
  await survey.call('CompleteMultipartUpload', { ...withoutSum, MultipartUpload });
  await readBack();
  await survey.call('GetObject', input);
  await survey.call('GetObjectAttributes', {
    ...input,
    ObjectAttributes: Object.values(sdk.ObjectAttributes),
    MaxParts: 1,
    PartNumberMarker: '0',
  });
}

async function rename(survey: Survey): Promise<void> {
  const Bucket = 'renames';
  await survey.call('CreateBucket', { Bucket });
  for (const Key of ['a', 'b']) await survey.call('PutObject', { Bucket, Key, Body: 'text' });
  const holding = {
    IfMatch: '*',
    IfNoneMatch: '"0"',
    IfModifiedSince: new Date(0),
    IfUnmodifiedSince: new Date(4e12),
  };
  const conditions = ['Source', 'Destination'].flatMap((side) =>
    Object.entries(holding).map(([name, value]) => [side + name, value] as const),
  );
  await survey.call('RenameObject', {
    Bucket,
    Key: 'b',
    RenameSource: 'a',
    ClientToken: 'once',
    ...Object.fromEntries(conditions),
  });
}

async function listAll(survey: Survey): Promise<void> {
  for (const Key of ['a/a', 'ab', 'ac', 'ad']) {
    for (const name of ['PutObject', 'DeleteObject', 'PutObject', 'CreateMultipartUpload'])
      await survey.call(name, { ...object, Key, ChecksumAlgorithm: 'CRC32' });
  }
  const page = { ...object, Prefix: 'a', Delimiter: '/', EncodingType: 'url', MaxKeys: 3, MaxUploads: 3 };
  for (const name of ['ListObjects', 'ListObjectVersions', 'ListMultipartUploads'])
    await survey.call(name, { ...page, KeyMarker: 'a' });
  const { NextContinuationToken } = await survey.call('ListObjectsV2', { ...page, StartAfter: 'a' });
  await survey.call('ListObjectsV2', { ...page, ContinuationToken: NextContinuationToken });
  await survey.call('ListBuckets', { Prefix: 'd', MaxBuckets: 1, BucketRegion: region });
  expect.soft(await survey.call('ListBuckets', { BucketRegion: 'other' })).toMatchObject({ Buckets: [] });
}

async function deleteAll(survey: Survey): Promise<void> {
  const { UploadId } = await survey.call('CreateMultipartUpload', object);
  await survey.call('AbortMultipartUpload', { ...object, UploadId });
  await survey.call('DeleteObjectTagging', object);
  const { VersionId, ETag, LastModified } = await survey.call('HeadObject', object);
  const marker = await survey.call('DeleteObject', object);
  const Objects = [
    { ...object, VersionId: marker['VersionId'] },
    { ...object, VersionId, ETag, LastModifiedTime: LastModified, Size: 4 },
  ];
  await survey.call('DeleteObjects', { ...object, Delete: { Objects, Quiet: false } });
  for (const name of served.filter((one) => /^Delete(?:Bucket.|Public)/.test(one)))
    await survey.call(name, object);
  await survey.call('DeleteBucket', { Bucket: 'deleted' });
}

/** Opens a store with keys, a tier, a destination for events, and a bucket with object lock and some objects. */
async function openSurvey(): Promise<Survey> {
  const far = await openHarness();
  await far.backend.addBucket('cold', { owner: aliceOwner });
  const ring = `active = "main"\nkms_default = "main"\n[[keys]]\nid = "main"\nkey = "${'1a'.repeat(32)}"\n`;
  const { engine, state, close } = await openFixture({
    region,
    runsBackgroundJobs: false,
    remotes: () => new TestRemotes({ far }),
    encryption: { readKeyring: async () => Keyring.parse(ring, 'test'), atRest: false },
  });
  onTestFinished(close);
  await engine.undo.enable();
  await engine.tiers.add({ name: 'COLD', remote: 'far', bucket: 'cold', prefix: '' });
  const { app } = createHarness({
    backend: engine,
    accounts: staticAccounts([{ ...alice, email }]),
    adminAccounts: [alice.accountId],
    notifications: new Map([['hook', 'webhook']]),
  });
  const client = new sdk.S3({ ...clientOptions(app), forcePathStyle: true, disableHostPrefix: true });
  await client.createBucket(object);
  await client.putObject({ ...object, Key: 'source' });
  await client.putBucketVersioning({ ...object, VersioningConfiguration: { Status: 'Enabled' } });
  await client.putObjectLockConfiguration({
    ...object,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled' },
  });
  await client.putObject(object);
  let changes = 0;
  state.onBatch = async ({ operations }, apply) => {
    await apply();
    // The engine keeps its own notes in the table `state`, at any time.
    if (operations.some(({ table }) => table !== 'state')) changes += 1;
  };
  return new Survey({
    sdk,
    client,
    served,
    table: s3Table,
    countChanges: () => changes,
    lookups: watchLookups(),
  });
}

/** Notes what operations look up. What the middleware reads, for example for the log, doesn't count. */
function watchLookups(): Set<string> {
  const lookups = new Set<string>();
  let isInOperation = false;
  const note = (place: string) => (name: string) => {
    if (isInOperation) lookups.add(`${place} ${name}`);
  };
  watch(RequestHeaders.prototype, ['get'], note('header'));
  watch(Query.prototype, ['get'], note('query'));
  watch(XmlElement.prototype, ['text', 'texts'], note('body'));
  for (const { operation } of routes) {
    const handle = operation.handle.bind(operation);
    const spy = vi.spyOn(operation, 'handle').mockImplementation((call) => {
      isInOperation = true;
      return Promise.resolve(handle(call)).finally(() => (isInOperation = false));
    });
    onTestFinished(() => {
      spy.mockRestore();
    });
  }
  return lookups;
}

/** Mistakes that are made with aws-cli, and undone with the command line. */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  RenameObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { otherKeys } from '../harness/test_config.ts';
import { aws } from './clients/aws_cli.ts';
import { backends, closePlace, openPlace, type Place } from './servers.ts';

describe.each(backends)('on the backend $backend', ({ start }) => {
  let place: Place;
  let s3: S3Client;
  const large = randomBytes(9 * 1024 ** 2);
  // The buckets belong to an application, which is no administrator.
  const cli = (...words: string[]) => aws({ ...place.writeTo, keys: otherKeys }, 's3', ...words);
  const undo = (...words: string[]) =>
    runInProcess(['admin', 'undo', ...words, '-config', place.store.configFile]);

  /** Returns all that a client can see of the objects. */
  async function look(Bucket: string) {
    const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket }));
    return Promise.all(
      Contents.map(async ({ Key, LastModified }) => {
        const object = await s3.send(new GetObjectCommand({ Bucket, Key, ChecksumMode: 'ENABLED' }));
        const { TagSet } = await s3.send(new GetObjectTaggingCommand({ Bucket, Key }));
        const { ETag, Metadata, ContentType, Body } = object;
        return {
          Key,
          LastModified,
          ETag,
          Metadata,
          ContentType,
          TagSet,
          body: await Body!.transformToString('base64'),
        };
      }),
    );
  }

  async function fill(Bucket: string) {
    await s3.send(new CreateBucketCommand({ Bucket }));
    await cli('cp', '--recursive', join(place.work, 'files'), `s3://${Bucket}/in/`, '--metadata', 'by=me');
    await s3.send(new PutObjectCommand({ Bucket, Key: 'in/ü +.txt', Body: 'tagged', Tagging: 'a=b' }));
    return look(Bucket);
  }

  beforeAll(async () => {
    place = await openPlace(start);
    s3 = awsSdk({ ...place.readFrom, keys: otherKeys });
    await mkdir(join(place.work, 'files'));
    for (const [name, content] of Object.entries({ large, 'page.html': randomBytes(50_000), empty: '' }))
      await writeFile(join(place.work, 'files', name), content);
  });
  afterAll(async () => {
    s3.destroy();
    await closePlace(place);
  });

  it.each<[string, (bucket: string) => Promise<unknown>]>([
    ['rm', (bucket) => cli('rm', '--recursive', `s3://${bucket}`)],
    ['rb', (bucket) => cli('rb', '--force', `s3://${bucket}`)],
    [
      'overwrite',
      async (Bucket) => {
        for (const { Key } of await look(Bucket))
          await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'ransom' }));
      },
    ],
  ])('one command brings everything back after %s', async (name, damage) => {
    const bucket = `after-${name}`;
    const before = await fill(bucket);
    const moment = new Date().toISOString();
    await damage(bucket);
    const asked = await undo(bucket, '-to', moment);
    expect([asked.code, asked.stdout]).toEqual([78, expect.stringContaining('in/large')]);
    const done = await undo(bucket, '-to', moment, '-yes');
    expect([done.code, done.stdout]).toEqual([0, expect.stringContaining('is done: 4 ')]);
    expect(await look(bucket)).toEqual(before);
  });

  it('a moment is copied into another bucket, and an undo is taken back', async () => {
    const before = await fill('moments');
    const moment = new Date().toISOString();
    await cli('rm', 's3://moments/in/large');
    const after = await look('moments');
    expect(await undo('moments', '-to', moment, '-into', 'earlier', '-yes')).toMatchObject({ code: 0 });
    expect([await look('earlier'), await look('moments')]).toEqual([before, after]);
    const { stdout } = await undo('s3://moments/in/', '-to', moment, '-yes');
    const back = /take this back, run: s3d admin undo (.*)/.exec(stdout)![1]!.split(' ');
    expect(await undo(...back, '-yes')).toMatchObject({ code: 0 });
    expect(await look('moments')).toEqual(after);
  });

  it('a moved object keeps its bytes when its source is erased, and the operator is told', async () => {
    const Bucket = 'moved';
    await fill(Bucket);
    expect(await undo('window', Bucket, '7d')).toMatchObject({ code: 0 });
    await cli('mv', '--recursive', 's3://moved/in/', 's3://moved/out/');
    expect((await undo('list', Bucket)).stdout).toMatch(/deleted .* in\/large\n/);
    expect((await undo('status', Bucket)).stdout).toMatch(/moved +7d .* 4 objects, 9\.05 MiB/);
    expect((await undo('erase', 'moved/in/large', '-yes')).stdout).toContain(
      'erased too:\n  moved/out/large\n',
    );
    expect((await undo('list', Bucket)).stdout).not.toContain('in/large');

    await s3.send(new RenameObjectCommand({ Bucket, Key: 'new name', RenameSource: 'moved/out/large' }));
    await expect(s3.send(new HeadObjectCommand({ Bucket, Key: 'out/large' }))).rejects.toThrow();
    await cli('cp', 's3://moved/new name', join(place.work, 'back'));
    expect((await readFile(join(place.work, 'back'))).equals(large)).toBe(true);
  });
});

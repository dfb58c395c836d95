/** Holds each stand-in of `s3/testing/stand_in` to its real program. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { noBytes, texts, type StandInAnswer } from '../../s3/testing/stand_in/wire.ts';
import { Player, type Send } from '../contract/stand_in/player.ts';
import { randomScript } from '../contract/stand_in/random_script.ts';
import { fixedScripts, hold, tagging } from '../contract/stand_in/scripts.ts';
import { sendToProgram, sendToStandIn } from '../contract/stand_in/senders.ts';
import { testSeed } from '../fuzz/seed.ts';
import { startSource, type Source } from '../harness/migration/sources.ts';

const seeds = Array.from({ length: 12 }, (_, i) => testSeed * 100 + i);

describe.each(['minio', 'seaweedfs', 'garage'] as const)('the stand-in for %s', (kind) => {
  const stack = new AsyncDisposableStack();
  let source: Source;
  let buckets = 0;

  beforeAll(async () => {
    source = stack.use(await startSource(kind));
  });
  afterAll(() => stack.disposeAsync());

  async function expectSame(observe: (send: Send, bucket: string) => Promise<unknown>): Promise<void> {
    const bucket = `bucket-${buckets++}`;
    const [played, real] = await Promise.all(
      [sendToStandIn(kind), sendToProgram(source)].map((send) => observe(send, bucket)),
    );
    expect(played).toEqual(real);
  }

  it.each(Object.entries(fixedScripts))('answers as the program does: %s', async (_name, script) => {
    const steps = script.split(/[;\n]/).map((step) => step.trim());
    await expectSame((send, bucket) => transcript(new Player(send, bucket), steps));
  });

  it.each(seeds)('answers as the program does: seed %i', async (seed) => {
    const steps = await randomScript(kind, seed);
    await expectSame((send, bucket) => transcript(new Player(send, bucket), steps));
  });

  it('shows its name and its times as the program does', () => expectSame(nameAndTimes));
});

async function transcript(player: Player, steps: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  // Each bucket that remains takes some of the few volumes of SeaweedFS.
  for (const step of [...steps, 'DELETE']) lines.push(`${step} -> ${await player.play(step)}`);
  return lines;
}

/** Returns the form of each time, and whether changes after a pause have moved it. */
async function nameAndTimes(send: Send, bucket: string): Promise<unknown> {
  const player = new Player(send, bucket);
  const get = async (target: string): Promise<StandInAnswer> =>
    send({ method: 'GET', target, headers: {}, body: noBytes });
  await player.play('PUT | x-amz-bucket-object-lock-enabled: true');
  for (const step of ['POST x?uploads', 'PUT x?uploadId=$1&partNumber=1 | =1', 'PUT k | =2', 'PUT m | =3'])
    await player.play(step);
  const pauseMs = Date.now();
  await sleep(1100);
  for (const step of [
    `PUT k?tagging | ${tagging}`,
    `PUT m?legal-hold | ${hold('OFF')}`,
    'COMPLETE x?uploadId=$1',
  ])
    await player.play(step);
  const describeTime = (time = ''): string =>
    `${time.replace(/\d/g, '0')} ${Date.parse(time) > pauseMs ? 'after' : 'before'}`;
  const { headers, body } = await get('/');
  const versions = await get(`/${bucket}?versions`);
  const listing = versions.status === 200 ? versions : await get(`/${bucket}`);
  return {
    server: headers['server']?.split(' ')[0],
    hasDate: 'date' in headers,
    created: describeTime(texts(body, 'CreationDate')[texts(body, 'Name').indexOf(bucket)]),
    listed: texts(listing.body, 'LastModified').map(describeTime),
  };
}

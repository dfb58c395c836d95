/** A round starts both servers, and plays some episodes on them. */
import assert from 'node:assert/strict';
import { cp, mkdir } from 'node:fs/promises';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { ageDisks, ServerOnDisks } from '../harness/migration/server_on_disks.ts';
import { Aliases } from './aliases.ts';
import { Client } from './client.ts';
import type { Phase } from './deviations/difference.ts';
import { outcomeOf } from './facts.ts';
import { fill, learn, newWorld, play, type Script } from './generate/script.ts';
import { judge, splitsStates } from './judge.ts';
import { describe, type Report } from './report.ts';
import type { Answer, Step, Subject, World } from './step.ts';

export interface Round {
  readonly phase: Phase;
  readonly disks: number;
  /** One for each episode. */
  readonly seeds: readonly number[];
  readonly subject?: Subject | undefined;
  /** Gets a line for each step. */
  readonly trace?: ((line: string) => void) | undefined;
}

const episodesAtOnce = 4;
const subjectCycle = ['access', 'objects', 'access', 'keys', 'access', 'objects', 'settings'] as const;

export async function playRound(
  { phase, disks, seeds, subject, trace }: Round,
  report: Report,
): Promise<void> {
  await using minio = await MinioOnDisks.start({
    disks,
    env: { MINIO_SITE_REGION: '', MINIO_SCANNER_SPEED: 'slowest' },
  });
  const paths = minio.paths.map((path) => `${path}-s3d`);
  for (const path of paths) await mkdir(path);
  await using s3d = await ServerOnDisks.on(paths);
  await using theirs = new Client(minio.url, 'minio');
  await using ours = new Client(s3d.url, 's3d');
  const sendToMinio = withoutBucketRace(theirs);
  const dropped: string[] = [];
  // On a busy machine, MinIO drops about one connection in 10,000. Its state is then unknown, so the episode ends.
  const askMinio = (step: Step): Promise<Answer | undefined> =>
    sendToMinio(step).catch((error: unknown) => {
      dropped.push(`unanswered: ${describe(step)}`);
      trace?.(`${describe(step)} -> no answer`);
      if (dropped.length > 2 * episodesAtOnce + seeds.length / 10) throw error;
      report.unanswered++;
      return undefined;
    });
  const episodes = seeds.map((seed) => ({
    seed,
    world: newWorld(seed, subject ?? subjectCycle[seed % subjectCycle.length]!),
  }));

  if (phase === 'new') await s3d.start({ S3D_DIALECT: 'minio' });
  else {
    const send = async (step: Step, world: World): Promise<Answer | undefined> => {
      const answer = await askMinio(step);
      if (answer === undefined) return undefined;
      learn(world, { step, answer });
      trace?.(`${describe(step)} -> ${outcomeOf(answer)}`);
      return answer;
    };
    await mapConcurrently(episodes, episodesAtOnce, ({ world }) =>
      follow(fill(world), (step) => send(step, world)),
    );
    await switchOver({ minio, s3d, paths, phase });
  }

  await mapConcurrently(episodes, episodesAtOnce, async ({ seed, world }) => {
    if ((await minio.crash()) !== undefined) return;
    const aliases = new Aliases();
    const replay = `SEED=${seed} SUBJECT=${world.subject} PHASE=${phase} DISKS=${disks}`;
    const send = async (step: Step): Promise<Answer | undefined> => {
      const [expected, actual] = await Promise.all([askMinio(step), ours.send(aliases.forS3d(step))]).catch(
        (cause: unknown) => {
          throw new Error(`${replay}: no answer to ${describe(step)}`, { cause });
        },
      );
      if (expected === undefined) return undefined;
      aliases.learn(step, { minio: expected, s3d: actual });
      const exchange = { step, world, phase, answers: { minio: expected, s3d: aliases.fromS3d(actual) } };
      const findings = judge(exchange);
      report.add(exchange, { findings, replay });
      const unexplained = findings.flatMap(({ deviation, difference }) =>
        deviation === undefined ? ` !${difference.aspect}` : [],
      );
      trace?.(`${describe(step)} -> ${outcomeOf(expected)} | ${outcomeOf(actual)}${unexplained.join('')}`);
      learn(world, { step, answer: expected });
      // Pages that differ have different successors.
      if (findings.some(({ difference }) => /\.(?:Key|Prefix)$|IsTruncated|outcome/.test(difference.aspect)))
        world.nextPage = undefined;
      return findings.some(splitsStates) ? undefined : expected;
    };
    const isFilled = phase !== 'new' || (await follow(fill(world), send));
    if (!isFilled || !(await follow(play(world), send))) report.endedEarly++;
    report.episodes++;
  });
  // A process loses its connections before its exit is reported.
  const crash = await minio.crash({ withinMs: dropped.length > 0 ? 2000 : 0 });
  if (crash !== undefined) report.crashes.push([crash, ...dropped].join('\n'));
}

/** A ListBuckets during another episode's CreateBucket can make MinIO cache the new bucket without its Object Lock. */
function withoutBucketRace(client: Client): (step: Step) => Promise<Answer> {
  let last: Promise<unknown> = Promise.resolve();
  return (step) => {
    if (!['CreateBucket', 'ListBuckets'].includes(step.operation)) return client.send(step);
    const answer = last.then(() => client.send(step));
    last = Promise.allSettled([answer]);
    return answer;
  };
}

/** Sends a script's steps until one gets no answer to go on with. Returns whether it reached the end. */
async function follow(script: Script, send: (step: Step) => Promise<Answer | undefined>): Promise<boolean> {
  for (let next = script.next(); next.done !== true;) {
    const answer = await send(next.value);
    if (answer === undefined) return false;

    next = script.next(answer);
  }
  return true;
}

/** Starts s3d on a copy of MinIO's disks. MinIO goes on with the originals. */
async function switchOver({
  minio,
  s3d,
  paths,
  phase,
}: {
  minio: MinioOnDisks;
  s3d: ServerOnDisks;
  paths: readonly string[];
  phase: Phase;
}): Promise<void> {
  await minio.stop();
  if (phase === 'moving') {
    // The store is made first, so that the copying is paused before it can begin.
    await s3d.start({ S3D_DIALECT: 'minio' });
    assert.equal((await s3d.admin('jobs', 'pause', 'migration')).code, 0);
    await s3d.kill();
  }
  for (const [at, path] of paths.entries()) await cp(minio.paths[at]!, path, { recursive: true });
  await ageDisks(paths);
  await s3d.start();
  if (phase === 'moved') {
    await s3d.migrate('status', '-wait');
    await s3d.migrate('finish');
  }
  await minio.restart();
}

/** Gives the background jobs so much work that the gateways share it, and kills gateways in the middle of their parts. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapConcurrently } from '../../../../base/async/concurrently.ts';
import type { S3Answer, S3Caller } from '../../../harness/s3_caller.ts';
import { FaultNotPossibleError } from '../../fault.ts';
import type { NodeFleet } from '../node_fleet.ts';
import { whole } from '../recovery.ts';
import { bucket } from '../workload.ts';
import { eventually, type Scene } from './scene.ts';

const keys = Array.from({ length: 3000 }, (_, i) => `backlog/${i}`);
const keysPerDeletion = 1000;
const callsAtOnce = 24;
/** Time within which a job must begin to share its work. */
const sharedWithinMs = 20_000;
const pollMs = 10;

/**
 * Stores many small objects and runs the fault, which gives `job` work on them and calls `killWorker`. Then checks and
 * deletes the objects, and kills a worker of the garbage collection.
 * @throws FaultNotPossibleError if no worker of `job` was caught in a partition
 */
export async function withBacklog(
  scene: Scene<NodeFleet>,
  job: string,
  fault: (killWorker: () => Promise<void>) => Promise<void>,
): Promise<void> {
  await forEachKey((key) =>
    callSurely(scene, { method: 'PUT', path: `/${bucket}/${key}`, body: bodyOf(key) }),
  );
  await whole(scene, 'the writes of a backlog');
  const kills: boolean[] = [];
  await fault(async () => {
    kills.push(await killInPartition(scene, job));
  });
  await whole(scene, `a kill in a partition of ${job}`);
  await forEachKey(async (key) => {
    const { body } = await callSurely(scene, { method: 'GET', path: `/${bucket}/${key}` });
    if (!body.equals(bodyOf(key))) scene.onViolation(`${key} has other bytes than were written`);
  });
  const deletions = Array.from({ length: keys.length / keysPerDeletion }, (_, at) =>
    deleteObjects(scene, keys.slice(at * keysPerDeletion, (at + 1) * keysPerDeletion)),
  );
  await Promise.all(deletions);
  await killInPartition(scene, 'gc');
  if (!kills.includes(true)) throw new FaultNotPossibleError(`no worker of ${job} was caught in a partition`);
}

/** Kills a gateway while it holds a partition of the job, and starts it again. Resolves with whether it caught one. */
async function killInPartition({ fleet, wholeness, log }: Scene<NodeFleet>, job: string): Promise<boolean> {
  const untilMs = performance.now() + sharedWithinMs;
  while (performance.now() < untilMs) {
    await sleep(pollMs);
    const [lease] = await wholeness.partitionLeases(job);
    if (lease === undefined) continue;
    const name = fleet.nameOf(lease.gateway);
    // A partition takes a moment only. A stopped process can't release it while the lease is read again.
    fleet.process(name)?.signal('SIGSTOP');
    await sleep(200);
    const held = (await wholeness.partitionLeases(job)).find(({ gateway }) => gateway === lease.gateway);
    if (held === undefined) {
      fleet.process(name)?.signal('SIGCONT');
      continue;
    }
    log(`kill -9 ${name}, which holds ${held.key}`);
    await fleet.kill(name);
    await fleet.startNode(lease.gateway);
    return true;
  }
  log(`no worker of ${job} was seen in a partition`);
  return false;
}

async function deleteObjects(scene: Scene<NodeFleet>, some: readonly string[]): Promise<void> {
  const objects = some.map((key) => `<Object><Key>${key}</Key></Object>`).join('');
  const body = Buffer.from(`<Delete><Quiet>true</Quiet>${objects}</Delete>`);
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  await callSurely(scene, { method: 'POST', path: `/${bucket}?delete`, headers, body });
}

/** Repeats a request until it succeeds, each time through any gateway. */
async function callSurely(scene: Scene<NodeFleet>, call: Parameters<S3Caller['call']>[0]): Promise<S3Answer> {
  const { fleet } = scene;
  const answers: S3Answer[] = [];
  await eventually(scene, `${call.method} ${call.path} succeeds`, async () => {
    // The scene's random numbers choose the faults, which the number of attempts must not change.
    const gateways = fleet.runningGateways;
    const gateway = gateways[Math.floor(Math.random() * gateways.length)] ?? 0;
    const answer = await fleet.caller(gateway).call(call);
    answers.unshift(answer);
    const hasFailed = answer.status !== 200 || answer.body.includes('<Error>');
    return hasFailed && answer.status !== 404
      ? `${answer.status} ${answer.body.toString().slice(0, 200)}`
      : undefined;
  });
  return answers[0] as S3Answer;
}

async function forEachKey(action: (key: string) => Promise<unknown>): Promise<void> {
  await mapConcurrently(keys, callsAtOnce, action);
}

function bodyOf(key: string): Buffer {
  return Buffer.from(`${key} `.repeat(100));
}

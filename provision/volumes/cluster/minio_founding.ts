/** The check of MinIO's disks on all hosts, which the first host makes before it founds a cluster beside them. */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { DisksServer } from '../../../backend/minio_disks/disks_server.ts';
import { outage } from '../../../backend/minio_disks/errors.ts';
import { callHost, type SendToHost } from '../../../backend/minio_disks/host_calls.ts';
import { Waiters } from '../../../base/async/waiting.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { UsageError } from '../../../server/errors.ts';
import { checkMinioDisks, type MinioFindings } from '../minio_check.ts';
import { diskRoomSchema, measureRoom, type RoomQuestion } from '../minio_room.ts';
import { ReadPool, type AnswerRead } from './disk_reads.ts';
import { connectForReads, type Member, type Standing } from './exchange.ts';
import { hardwareOf } from './layout.ts';
import { portsOf } from './line.ts';
import { FoundingRefusedError, meet, type Meeting, type Outcome } from './meeting.ts';
import type { Start } from './seat.ts';

export interface BesideMinio extends MinioFindings {
  /** The hosts without any of MinIO's disks. */
  readonly lostHosts: readonly string[];
}

/** Time for which the first host stays after a refusal, so that the others learn of it. */
const tellingMs = 10_000;
const maxRefusalLength = 20_000;

/**
 * Like `meet`. If this host is to make the secrets and there are disks of MinIO, it checks them first.
 * @throws UsageError
 */
export async function meetBesideMinio(
  meeting: Meeting,
  check: (hostsWithMinio: readonly string[]) => Promise<BesideMinio>,
): Promise<{ readonly met: Outcome; readonly minio: BesideMinio | undefined }> {
  const first = await meet(meeting);
  if (first.withMinio === undefined) return { met: first, minio: undefined };
  const minio = await check(first.withMinio);
  // The check can take hours, and only a present round of answers allows a new cluster.
  const met = await meet(meeting);
  if (met.secrets === undefined && !isDeepStrictEqual(met.withMinio, first.withMinio)) {
    throw new UsageError("MinIO's disks have changed during their check; start this host again", {
      kind: 'unavailable',
    });
  }
  return { met, minio };
}

/** Answers the first host's reads of these folders. */
export function minioReads(paths: readonly string[]): AnswerRead {
  const server = new DisksServer(paths);
  const room = (question: RoomQuestion): Promise<unknown> => measureRoom(paths, question);
  return (request) => server.answer(request, () => ({ room }));
}

/** Runs the check, and tells the other hosts how it stands. */
export class FoundersCheck {
  readonly #start: Start;
  readonly #untold = new Set<string>();
  readonly #told = new Waiters();
  #standing: Pick<Standing, 'isChecking' | 'refusal'> = {};

  constructor(start: Start) {
    this.#start = start;
  }

  /** Returns the fields for the answer to a host's question. */
  standingFor(asking: string): Pick<Standing, 'isChecking' | 'refusal'> {
    // The answer has yet to be sent.
    if (this.#untold.delete(asking) && this.#untold.size === 0) setImmediate(() => this.#told.wakeAll());
    return this.#standing;
  }

  /** @throws UsageError */
  async run(member: Member, hostsWithMinio: readonly string[]): Promise<BesideMinio> {
    const { hosts, own } = this.#start;
    const lostHosts = hosts.flatMap(({ host }) => (hostsWithMinio.includes(host) ? [] : host));
    this.#standing = { isChecking: true };
    try {
      const findings = await this.#check(member, lostHosts);
      this.#standing = {};
      return { ...findings, lostHosts };
    } catch (error) {
      // After an outage, the others wait for this host's next start.
      if (!(error instanceof UsageError) || error.kind !== 'config') throw error;
      this.#standing = { refusal: error.message.slice(0, maxRefusalLength) };
      for (const { host } of hosts) if (host !== own.host) this.#untold.add(host);
      await this.#told.wait(tellingMs);
      throw new FoundingRefusedError(error.message, { cause: error });
    }
  }

  async #check(member: Member, lostHosts: readonly string[]): Promise<MinioFindings> {
    const { settings, hosts, own, code, say } = this.#start;
    using pools = new DisposableStack();
    const poolOf = new Map(
      hosts.map((one) => {
        const address = { host: one.host, port: portsOf(one).exchange };
        return [one.host, pools.use(new ReadPool(() => connectForReads(member, address)))];
      }),
    );
    async function* answerOf(host: string, request: Uint8Array): AsyncGenerator<Uint8Array> {
      try {
        yield* poolOf.get(host)?.send(request) ?? [];
      } catch (error) {
        // The disks of a host that is away must not count as lost.
        throw outage(`${host} does not answer (${messageOf(error)}); start the same line on all hosts again`);
      }
    }
    const send: SendToHost = (host, request) => Promise.resolve(answerOf(host, request));
    const others = hosts.filter(({ host }) => host !== own.host);
    const measure = (question: RoomQuestion): Promise<z.output<typeof diskRoomSchema>[][]> =>
      Promise.all(
        others.map(async ({ host, disks: [path = ''] }) => {
          const answer = await callHost({ host, path }, { send, name: 'room', args: [question] });
          const rooms = z.array(diskRoomSchema).parse(answer);
          return rooms.map((room) => ({ ...room, path: `${host}:${room.path}` }));
        }),
      );
    const cluster = {
      others: others.flatMap(({ host, disks }) => disks.map((path) => ({ host, path }))),
      ...{ hardware: hardwareOf(hosts), hasLostHost: lostHosts.length > 0, send, measure },
    };
    return await checkMinioDisks(settings, { paths: own.disks, code, cluster }, say);
  }
}

/** How hosts ask each other under the password. README.md has the protocol. */
import crypto from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { z } from 'zod';
import type { HostPort } from '../../../base/http/address.ts';
import { LoginThrottle } from '../../../base/http/login_throttle.ts';
import { isPrivateAddress } from '../../../base/http/private_clients.ts';
import { jsonFields } from '../../../base/parsing/json_fields.ts';
import { createAuthority } from '../../../server/certificates/authority.ts';
import { hexBytes } from '../../../server/recovery_file/slots.ts';
import { messageOf } from '../../../transport/errors.ts';
import { listenAny } from '../../../transport/listen_any.ts';
import { resolveHost } from '../../../transport/resolve.ts';
import { answerReads, type AnswerRead } from './disk_reads.ts';
import { hostListSchema } from './host_list.ts';

/** Identity of a host in the exchange: its name, its settings and its key. */
export interface Member {
  /** Its name in the line, and the names of all hosts. */
  readonly host: string;
  readonly hosts: readonly string[];
  /** Digests of what must be the same on all hosts, by its name in messages. */
  readonly terms: Readonly<Record<string, string>>;
  /** Key from the password. */
  readonly key: Uint8Array;
  /** Whether everybody knows the password, so that it proves nothing from a public address. */
  readonly isPrivateOnly?: boolean;
}

const standingSchema = z.object({
  /** Whether its disks have been part of a running store; `unknown` if one can't be read, `storing` while they get the secrets. */
  disks: z.enum(['unused', 'used', 'unknown', 'storing']),
  /** The cluster's secrets, if it has them on its disks. */
  secrets: z.string().optional(),
  /** The hosts of its store. Releases before 0.18 give neither this field nor the following ones. */
  hostList: hostListSchema.optional(),
  /** Whether none of its folders is on its system disk, or the operator allows that. */
  isMounted: z.boolean().optional(),
  /** Whether its folders have no files but those of s3d. */
  isEmpty: z.boolean().optional(),
  /** Why it doesn't admit the asking host yet. */
  obstacle: z.string().optional(),
  /** Whether it has no store yet, and one of its folders is a disk of MinIO. */
  hasMinio: z.boolean().optional(),
  /** From the first host: whether it is checking MinIO's disks, or why it makes no cluster beside them. */
  isChecking: z.boolean().optional(),
  refusal: z.string().optional(),
});
/** State of a host's disks, and its secrets. Only an authenticated host gets it. */
export type Standing = z.output<typeof standingSchema>;

/** Why a host gave no standing. `differs` has what is different on the two hosts; `hasStore` is not proved. */
export type NoStanding =
  { readonly differs: string; readonly hasStore?: true } | { readonly problem: string };

const questionSchema = z.object({
  version: z.literal(1),
  from: z.string(),
  to: z.string(),
  terms: z.record(z.string(), z.string()),
  proof: hexBytes(32),
  /** Asks to keep the connection for reads of MinIO's disks. */
  reads: z.literal(true).optional(),
});
const answerSchema = z.union([
  z.object({ proof: hexBytes(32), standing: standingSchema, reads: z.literal(true).optional() }),
  z.object({ refused: z.string(), hasStore: z.literal(true).optional() }),
]);

const password = 'root user or password';
const privateOnly =
  'a well-known password works only between private addresses; choose another, or set S3D_ALLOW_WELL_KNOWN_PASSWORD=on';
const problems: Readonly<Record<string, string>> = {
  throttled: 'refuses for up to a minute, after too many wrong passwords',
  public: `refuses, because ${privateOnly}`,
  misdirected: 'has the address of another host',
};
/** Limit for a whole connection, unless it is kept for reads. */
const connectionMs = 10_000;
const maxConnections = 1024;
const maxQuestionLength = 4096;
const maxAnswerLength = 1024 ** 2;
/** Time for which a refusal isn't shown again. */
const quietMs = 30_000;

/** Derives the key. This is the only costly step, and nothing that a peer sends makes a host repeat it. */
export async function memberOf(given: {
  readonly host: string;
  readonly hosts: readonly string[];
  readonly terms: Readonly<Record<string, string>>;
  readonly user: string;
  readonly password: string;
}): Promise<Member> {
  const digest = (text: string): string => crypto.hash('sha256', text);
  const terms = Object.fromEntries(Object.entries(given.terms).map(([name, text]) => [name, digest(text)]));
  const key = await promisify(crypto.argon2)('argon2id', {
    message: given.password,
    nonce: digest(JSON.stringify(['s3d exchange', given.user, terms])),
    tagLength: 32,
    memory: 64 * 1024,
    passes: 3,
    parallelism: 4,
  });
  return { host: given.host, hosts: given.hosts, terms, key };
}

/** Asks a host for its standing. Sends no secret, and believes only an answer that proves the password. */
export async function askHost(member: Member, address: HostPort): Promise<Standing | NoStanding> {
  const answer = await putQuestion(member, address);
  return 'standing' in answer ? answer.standing : answer;
}

/**
 * Returns an authenticated connection on which a host answers reads of MinIO's disks.
 * @throws Error that says why it doesn't
 */
export async function connectForReads(member: Member, address: HostPort): Promise<Socket> {
  const answer = await putQuestion(member, address, { reads: true });
  if ('differs' in answer) throw new Error(`it has another ${answer.differs}`);
  if ('problem' in answer) throw new Error(`it ${answer.problem}`);
  if (answer.kept === undefined) throw new Error('it has a store already, or runs an older version of s3d');
  return answer.kept;
}

async function putQuestion(
  member: Member,
  { host, port }: HostPort,
  wishes: { readonly reads?: true } = {},
): Promise<{ readonly standing: Standing; readonly kept: Socket | undefined } | NoStanding> {
  try {
    // A name that nobody has is asked for again and again. Such lookups must not pile up before those of other names.
    await resolveHost(host, { timeoutMs: connectionMs });
  } catch (error) {
    return silence(error);
  }
  // The certificate means nothing. The proofs hold only for this connection, so nobody can be in between.
  const socket = connect({ host, port, minVersion: 'TLSv1.3', rejectUnauthorized: false });
  const timer = setTimeout(() => socket.destroy(new Error('timeout')), connectionMs);
  let kept: Socket | undefined;
  try {
    await once(socket, 'secureConnect');
    if (isTooPublic(member, socket)) return { problem: `has a public address, but ${privateOnly}` };
    const names = { from: member.host, to: host };
    const proofs = proofsOf(socket, { key: member.key, ...names });
    socket.write(
      `${JSON.stringify({ version: 1, ...names, terms: member.terms, proof: proofs.question, ...wishes })}\n`,
    );
    const answer = answerSchema.safeParse(await readMessage(socket, maxAnswerLength)).data;
    if (answer === undefined) return { problem: "gives an answer that this version doesn't understand" };
    if ('proof' in answer) {
      if (!isSame(answer.proof, proofs.answer)) return { problem: "can't prove the password" };
      // A connection that breaks while it is idle is not used again.
      if (wishes.reads && answer.reads) kept = socket.on('error', () => socket.destroy());
      return { standing: answer.standing, kept };
    }
    // A refusal has no proof, so its text is never shown.
    const { refused, hasStore } = answer;
    if (refused === password || Object.hasOwn(member.terms, refused))
      return { differs: refused, ...(hasStore && { hasStore }) };
    return { problem: Object.entries(problems).find(([name]) => name === refused)?.[1] ?? 'refuses' };
  } catch (error) {
    return silence(error);
  } finally {
    clearTimeout(timer);
    if (kept === undefined) socket.destroy();
  }
}

function silence(error: unknown): NoStanding {
  return { problem: `doesn't answer (${(error as NodeJS.ErrnoException).code ?? messageOf(error)})` };
}

interface Answering {
  readonly bind: string;
  readonly port: number;
  readonly standing: (asking: string) => Promise<Standing>;
  /** Whether this host is a member of a store, so that another line may be one with which that store grows. */
  readonly hasStore?: () => boolean;
  /** Returns what answers reads of MinIO's disks, for as long as this host allows them. */
  readonly reads?: () => AnswerRead | undefined;
  readonly say: (line: string) => void;
}

/**
 * Answers the other hosts until it is closed.
 * @throws ListenError
 */
export async function answerHosts(
  member: Member,
  options: Answering,
): Promise<{ port: number; close(): void }> {
  const { bind, port, standing, say } = options;
  const throttle = new LoginThrottle(() => performance.now());
  /** Has only names from the line. */
  const saidMs = new Map<string, number>();
  const sayRarely = (subject: string, line: string): void => {
    if (performance.now() - (saidMs.get(subject) ?? -Infinity) < quietMs) return;
    saidMs.set(subject, performance.now());
    say(line);
  };
  const answer = async (socket: TLSSocket): Promise<z.output<typeof answerSchema>> => {
    const question = questionSchema.safeParse(await readMessage(socket, maxQuestionLength)).data;
    if (question === undefined) return { refused: 'malformed' };
    const { from, to } = question;
    const name = member.hosts.includes(from) ? from : 'a host';
    const login = { address: socket.remoteAddress ?? '', accessKeyId: name };
    const refuse = (term: string): z.output<typeof answerSchema> => {
      sayRarely(
        `${name} ${term}`,
        `refused ${name} at ${login.address}: it has another ${term} than this host`,
      );
      return { refused: term, ...(options.hasStore?.() === true && { hasStore: true }) };
    };
    const differing = Object.keys(member.terms).find((term) => question.terms[term] !== member.terms[term]);
    if (differing !== undefined) return refuse(differing);
    if (to !== member.host || from === to) return { refused: 'misdirected' };
    if (throttle.waitMs(login) > 0) return { refused: 'throttled' };
    const proofs = proofsOf(socket, { key: member.key, from, to });
    if (!isSame(question.proof, proofs.question)) {
      throttle.failed(login);
      return refuse(password);
    }
    if (isTooPublic(member, socket)) {
      sayRarely(`${name} public`, `refused ${name} at ${login.address}: ${privateOnly}`);
      return { refused: 'public' };
    }
    throttle.succeeded(login);
    const reads = question.reads === true && options.reads?.() !== undefined;
    return { proof: proofs.answer, standing: await standing(from), ...(reads && { reads }) };
  };
  /** The limits of the connections, by their peers. A TLS socket doesn't lead to the plain one below it. */
  const timers = new Map<string, NodeJS.Timeout>();
  const peerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
  const serve = async (socket: TLSSocket): Promise<void> => {
    const message = await answer(socket);
    socket.write(`${JSON.stringify(message)}\n`);
    if ('reads' in message) {
      clearTimeout(timers.get(peerOf(socket)));
      await answerReads(socket, (request) => options.reads?.()?.(request));
    }
    socket.end();
  };

  const { certificatePem, privateKeyPem } = await createAuthority({
    clusterId: 'exchange',
    nowMs: Date.now(),
  });
  const server = createServer(
    { cert: certificatePem, key: privateKeyPem, minVersion: 'TLSv1.3' },
    (socket) => {
      // The asking host reports a connection that breaks.
      socket.on('error', () => socket.destroy());
      serve(socket).catch(() => socket.destroy());
    },
  );
  server.maxConnections = maxConnections;
  server.on('connection', (socket: Socket) => {
    const timer = setTimeout(() => socket.destroy(), connectionMs).unref();
    const peer = peerOf(socket);
    timers.set(peer, timer);
    socket.unref().once('close', () => {
      clearTimeout(timer);
      if (timers.get(peer) === timer) timers.delete(peer);
    });
  });
  await listenAny({ host: member.host, bind, port }, (host) =>
    once(server.listen({ host, port }), 'listening'),
  );
  server.on('error', (error) =>
    sayRarely('listener', `can't accept a host on port ${port}: ${error.message}`),
  );
  // It must not keep a process that has stopped.
  server.unref();
  return { port: (server.address() as { port: number }).port, close: () => void server.close() };
}

function isTooPublic({ isPrivateOnly }: Member, { remoteAddress }: Socket): boolean {
  return isPrivateOnly === true && !isPrivateAddress(remoteAddress);
}

function proofsOf(
  socket: TLSSocket,
  { key, from, to }: { readonly key: Uint8Array; readonly from: string; readonly to: string },
): Record<'question' | 'answer', string> {
  const binding = socket.exportKeyingMaterial(32, 'EXPORTER-s3d-exchange', Buffer.alloc(0));
  const proof = (role: string): string =>
    crypto
      .createHmac('sha256', key)
      .update(binding)
      .update(JSON.stringify([role, from, to]))
      .digest('hex');
  return { question: proof('question'), answer: proof('answer') };
}

function isSame(proof: string, expected: string): boolean {
  return crypto.timingSafeEqual(Buffer.from(proof), Buffer.from(expected));
}

/** Reads one line of JSON. Returns undefined if it is something else, or too long. */
async function readMessage(socket: TLSSocket, maxLength: number): Promise<unknown> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    pieces.push(piece);
    if ((length += piece.length) > maxLength) return undefined;
    if (piece.at(-1) === 0x0a) return jsonFields(Buffer.concat(pieces));
  }
  throw new Error('connection closed');
}

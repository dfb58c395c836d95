import { setTimeout as sleep } from 'node:timers/promises';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { principalArn } from '../../auth/policy/access.ts';
import { BackendError } from '../../backend/errors.ts';
import { given } from '../../base/given.ts';
import { claimingClient } from '../../base/http/proxy/claimed_addresses.ts';
import { ClientGoneError, writeReply } from '../../s3/http/send.ts';
import { defaultLimits } from '../../s3/limits.ts';
import { proofOf } from '../http/session_proof.ts';
import type { Session } from '../http/sessions.ts';
import type { AdminEnv } from '../options.ts';
import { ConsoleError, objectFields, required, validated, type RouteOptions } from './requests.ts';
import { disposition } from './s3_routes.ts';
import type { ZipSummary } from './zip_api.ts';
import { zipEntries, zipOf } from './zip_archive.ts';
import { ZipSource } from './zip_source.ts';

const maxZips = 8;
const maxZipsOfPerson = 3;
const maxSelected = 1000;
const sessionCheckMs = 2000;

const keyPart = z.string().max(1024);
const zipQuery = z
  .object({
    bucket: objectFields.bucket,
    prefix: keyPart.default(''),
    object: z.array(keyPart).default([]),
    folder: z.array(keyPart).default([]),
    check: z.literal('true').optional(),
  })
  .refine(
    ({ object, folder }) => object.length + folder.length <= maxSelected,
    `expected at most ${maxSelected} names`,
  )
  .refine(({ prefix, object }) => prefix !== '' || !object.includes(''), 'object: expected a name');

/** Route that sends a folder, or a selection from it, as one zip. */
export function zipRoutes(options: RouteOptions): Hono<AdminEnv> {
  /** The person of each zip that is being made. */
  const running: string[] = [];
  const app = new Hono<AdminEnv>();
  app.get('/zip', async (c) => {
    const { incoming, outgoing } = c.env;
    const proof = proofOf(incoming, c.req.query('token'));
    const verify = async (): Promise<Session> => required(await options.sessions.verify(proof));
    const session = await verify();
    const query = validated(
      { ...c.req.query(), object: c.req.queries('object'), folder: c.req.queries('folder') },
      zipQuery,
    );
    const person = principalArn(session.credential);
    if (running.length >= maxZips || running.filter((other) => other === person).length >= maxZipsOfPerson)
      throw new ConsoleError(
        'SlowDown',
        'too many zips are being downloaded; try again when one has finished',
      );
    // The listener below would wait for an event that has already passed.
    if (c.env.outgoing.destroyed) return RESPONSE_ALREADY_SENT;

    const end = new AbortController();
    const { signal } = end;
    outgoing.once('close', () => end.abort(new ClientGoneError('The client closed the connection.')));
    repeatUntil(signal, verify).catch((error: unknown) => {
      if (signal.aborted) return;
      end.abort(error);
      if (outgoing.headersSent) outgoing.destroy();
    });
    running.push(person);
    try {
      return await answer(c, { ...options, session, query, signal });
    } catch (error) {
      if (!outgoing.headersSent && !outgoing.destroyed) throw error;
      // The answer stays shorter than its Content-Length and has no directory, so nobody takes it for a whole zip.
      outgoing.destroy();
      const reason: unknown = signal.aborted ? signal.reason : error;
      if (!(reason instanceof ClientGoneError))
        options.logger.warn({ err: reason, bucket: query.bucket }, 'the download of a zip failed');
      return RESPONSE_ALREADY_SENT;
    } finally {
      running.splice(running.indexOf(person), 1);
      end.abort();
    }
  });
  return app;
}

async function repeatUntil(signal: AbortSignal, check: () => Promise<unknown>): Promise<never> {
  for (;;) {
    await sleep(sessionCheckMs, undefined, { signal, ref: false });
    await check();
  }
}

async function answer(
  c: Context<AdminEnv>,
  call: RouteOptions & {
    readonly session: Session;
    readonly query: z.output<typeof zipQuery>;
    readonly signal: AbortSignal;
  },
): Promise<Response> {
  const { incoming, outgoing } = c.env;
  const { session, region, signal } = call;
  const { bucket, prefix, object: objects, folder, check } = call.query;
  const app = call.s3App();
  if (app === undefined) throw new BackendError('ServiceUnavailable', 'the gateway is starting or stopping');
  const source = new ZipSource({
    app,
    bucket,
    signal,
    signer: () => ({ credential: session.credential, region, nowMs: call.clock() }),
    client: claimingClient(incoming),
    headers: given({ 'user-agent': incoming.headers['user-agent'], referer: incoming.headers.referer }),
  });
  const folders = objects.length + folder.length === 0 ? [''] : folder;
  const entries = await zipEntries(source, { prefix, objects, folders });
  const body = await zipOf(source, entries);
  if (check !== undefined || incoming.method === 'HEAD')
    return c.json({ objects: entries.length, size_bytes: body.sizeBytes } satisfies ZipSummary);

  const path = objects.length === 0 && folders.length === 1 ? prefix + folders.join('') : prefix;
  const name = path.split('/').findLast((segment) => segment !== '') ?? bucket;
  const headers = {
    'content-type': 'application/zip',
    'content-disposition': disposition('attachment', `${name}.zip`),
  };
  const pace = { ...defaultLimits.pace, idleMs: defaultLimits.answerIdleMs };
  await writeReply(
    outgoing,
    { status: 200, headers, body },
    { head: false, end: true, pace, onSent: () => undefined },
  );
  return RESPONSE_ALREADY_SENT;
}

import { addAbortListener } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import type { Context } from 'hono';
import { causesOf } from '../../base/text/error_causes.ts';
import { isControlCall } from '../control.ts';
import { errorReply, wireCode } from '../error_reply.ts';
import { isRefusal, refusalOf } from '../errors.ts';
import type { Exchange, S3Env, Services } from '../exchange.ts';
import type { Reply, ReplyStream } from '../http/reply.ts';
import { ClientGoneError, writeReply } from '../http/send.ts';
import { discardRest } from '../http/linger.ts';
import { useMinioHeaders } from '../dialect/answer_headers.ts';
import { minioError } from '../dialect/error_codes.ts';
import { makeSendable } from '../request/header_text.ts';
import { sampledReply } from './request_log.ts';

const maxCauses = 4;

/** Sends replies to the client and turns errors into replies. */
export class Answerer {
  readonly #services: Services;

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Sends the reply. Writes directly to node:http's response: that costs less than a web stream, and the connection can
   * be closed if a body can't be finished. If the app is called in process, returns a Response instead.
   */
  async answer(c: Context<S3Env>, made: Reply): Promise<Response> {
    const exchange = c.get('exchange');
    const reply = sampledReply(exchange, made);
    exchange.status = reply.status;
    exchange.answer = reply.headers;
    Object.assign(reply.headers, exchange.answerHeaders);
    if (this.#services.dialect().answerFields && exchange.isOwn !== true)
      useMinioHeaders(reply.headers, exchange);
    makeSendable(reply.headers);
    reply.headers['x-amz-request-id'] = exchange.requestId;
    reply.headers['x-amz-id-2'] = this.#services.hostId;
    reply.headers['server'] = 's3d';
    const { incoming, outgoing } = c.env;
    if (incoming === undefined || outgoing === undefined) return this.#respond(exchange, reply);
    const reusable = this.#willBeRead(exchange, incoming);
    if (c.env.draining?.() === true || !reusable) reply.headers['connection'] = 'close';
    if (isEndless(reply) && c.env.stopping !== undefined) {
      const listener = addAbortListener(c.env.stopping, () => outgoing.destroy());
      outgoing.once('close', () => listener[Symbol.dispose]());
    }
    await this.#write(exchange, { incoming, outgoing, reply, reusable });
    return RESPONSE_ALREADY_SENT;
  }

  /**
   * Handles errors for `app.onError`. If the answer hasn't begun, sends an error reply; otherwise breaks the
   * connection.
   */
  async answerError(c: Context<S3Env>, error: unknown): Promise<Response> {
    const exchange = c.get('exchange');
    const { outgoing } = c.env;
    if (error instanceof ClientGoneError || (exchange.signal.aborted && outgoing?.destroyed === true)) {
      this.#giveUp(exchange, outgoing);
      return RESPONSE_ALREADY_SENT;
    }
    if (!isRefusal(error)) {
      this.#services.logger.error(
        { requestId: exchange.requestId, operation: exchange.operation, err: error },
        'request failed with an unexpected error',
      );
    }
    if (outgoing?.headersSent === true) {
      this.#giveUp(exchange, outgoing);
      return RESPONSE_ALREADY_SENT;
    }
    const refusal = refusalOf(error);
    const renamed = minioError(refusal, { ...exchange, services: this.#services });
    exchange.errorCode = renamed?.[1] ?? wireCode(refusal.code);
    const reply = errorReply(refusal, {
      renamed,
      resource: resourceText(exchange),
      requestId: exchange.requestId,
      hostId: this.#services.hostId,
      head: exchange.method === 'HEAD',
      isControl: isControlCall(exchange.target.rawPath, exchange.headers),
    });
    if (reply.status >= 500 && refusal.cause instanceof Error) exchange.failure = reasonOf(refusal.cause);
    try {
      return await this.answer(c, (await c.env.translated?.refused(refusal, reply)) ?? reply);
    } catch (failure) {
      if (!(failure instanceof ClientGoneError)) throw failure;
      this.#giveUp(exchange, outgoing);
      return RESPONSE_ALREADY_SENT;
    }
  }

  /**
   * Writes the reply, then reads and discards what is left of the request's body, within limits. This happens even if
   * the connection is closed afterwards: closing it with unread data would reset it, and the client could lose the
   * answer.
   */
  async #write(
    exchange: Exchange,
    answer: {
      readonly incoming: IncomingMessage;
      readonly outgoing: ServerResponse;
      readonly reply: Reply;
      readonly reusable: boolean;
    },
  ): Promise<void> {
    const { incoming, outgoing, reply, reusable } = answer;
    const { limits } = this.#services;
    await writeReply(outgoing, reply, {
      head: exchange.method === 'HEAD',
      pace: { ...limits.pace, idleMs: limits.answerIdleMs },
      end: reusable,
      onFirstChunk: () => {
        exchange.firstByteMs = performance.now() - exchange.startedMs;
        if (isEndless(reply)) settle(exchange);
      },
      onSent: (bytes) => {
        exchange.sentBytes = bytes;
      },
    });
    settle(exchange);
    if (incoming.complete) return;
    if (exchange.expectsContinue && !exchange.body.started) {
      // The client waits for `100 Continue`, which was never sent, so no body will follow.
      outgoing.end();
      return;
    }
    const wasReadToEnd = await discardRest(incoming, limits);
    if (!reusable) outgoing.end();
    else if (!wasReadToEnd) incoming.socket.destroy();
  }

  /**
   * Returns whether the rest of the request's body will arrive and be read, so that the connection can be reused. A
   * client that still waits for `100 Continue` won't send the body, and a long body isn't worth reading.
   */
  #willBeRead(exchange: Exchange, incoming: IncomingMessage): boolean {
    if (incoming.complete) return true;
    if (exchange.expectsContinue && !exchange.body.started) return false;
    const length = exchange.headers.get('content-length');
    return (
      length !== undefined &&
      Number(length) - exchange.body.receivedBytes <= this.#services.limits.lingerBytes
    );
  }

  /**
   * Ends an exchange that can't be answered completely. Logs and metrics show status 499 if the client disconnected
   * before the answer began.
   */
  #giveUp(exchange: Exchange, outgoing: ServerResponse | undefined): void {
    exchange.broken = true;
    if (exchange.status === 0) exchange.status = 499;
    outgoing?.destroy();
    settle(exchange);
  }

  #respond(exchange: Exchange, reply: Reply): Response {
    reply.headers['date'] = new Date(this.#services.clock()).toUTCString();
    const { body } = reply;
    const head = exchange.method === 'HEAD';
    if (body === undefined || typeof body === 'string' || head) {
      const text = head ? undefined : body;
      exchange.sentBytes = typeof text === 'string' ? Buffer.byteLength(text) : 0;
      if (!head && reply.status !== 204 && reply.status !== 304) {
        reply.headers['content-length'] = String(exchange.sentBytes);
      }
      settle(exchange);
      return new Response(typeof text === 'string' ? text : null, {
        status: reply.status,
        headers: reply.headers,
      });
    }
    if (body.sizeBytes !== undefined) reply.headers['content-length'] = String(body.sizeBytes);
    return new Response(webStream(exchange, body), { status: reply.status, headers: reply.headers });
  }
}

function isEndless({ body }: Reply): boolean {
  return typeof body === 'object' && body.isEndless === true;
}

/** Runs the callbacks that wait for the end of the exchange. */
function settle(exchange: Exchange): void {
  for (const done of exchange.onSettled.splice(0)) done();
}

function webStream(exchange: Exchange, body: ReplyStream): ReadableStream<Uint8Array> {
  const iterator = body.stream[Symbol.asyncIterator]();
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        try {
          const result = await iterator.next();
          if (result.done !== true) {
            exchange.sentBytes += result.value.length;
            controller.enqueue(result.value);
            return;
          }
          if (body.sizeBytes !== undefined && exchange.sentBytes !== body.sizeBytes) {
            throw new Error(`The body ended after ${exchange.sentBytes} of ${body.sizeBytes} bytes.`);
          }
          settle(exchange);
          controller.close();
        } catch (error) {
          exchange.broken = true;
          settle(exchange);
          controller.error(error);
        }
      },
      async cancel() {
        exchange.broken = true;
        settle(exchange);
        await iterator.return?.();
      },
    },
    { highWaterMark: 0 },
  );
}

function resourceText(exchange: Exchange): string {
  const { resource } = exchange;
  if (resource === undefined) return exchange.target.rawPath;
  if (resource.level === 'service') return '/';
  return resource.level === 'bucket' ? `/${resource.bucket}` : `/${resource.bucket}/${resource.key}`;
}

/** Returns the messages of an error and its causes, from the outermost to the innermost. */
function reasonOf(error: Error): string {
  const messages = causesOf(error).map(({ message }) => message);
  return messages.slice(0, maxCauses).join(': ');
}

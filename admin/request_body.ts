import type { Context } from 'hono';
import { decodePayload } from '../auth/payload.ts';
import type { AdminEnv } from './options.ts';

/**
 * Yields the body of an administrator's request. Nothing may be changed before it has ended without an error.
 * @throws AuthError if the body doesn't match the signature, or if the key lost its rights while the body arrived
 */
export async function* verifiedBody(c: Context<AdminEnv>): AsyncGenerator<Uint8Array> {
  yield* decodePayload(chunksOf(c.req.raw.body), c.var.payload).stream;
  await c.var.confirmKey();
}

async function* chunksOf(body: ReadableStream<Uint8Array> | null): AsyncGenerator<Uint8Array> {
  if (body !== null) for await (const chunk of body) yield chunk;
}

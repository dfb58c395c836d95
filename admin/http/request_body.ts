import type { Context } from 'hono';
import { decodePayload } from '../../auth/payload.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { decodeBody } from '../../base/files/text_file.ts';
import { repeatedName } from '../../base/text/repeated_name.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { TooManyValuesError } from '../../base/parsing/limits.ts';
import { ControlRefusedError, invalid } from '../../control/refused_error.ts';
import type { AdminEnv } from '../options.ts';

const maxJsonBytes = 64 * 1024;

/**
 * Reads a JSON body and verifies its signature. Returns undefined if there is no body.
 * @throws ControlRefusedError for a body that is too long or isn't JSON, and the errors of `verifiedBody`
 */
export async function readJson(c: Context<AdminEnv>, maxBytes = maxJsonBytes): Promise<unknown> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of verifiedBody(c)) {
    sizeBytes += part.byteLength;
    if (sizeBytes > maxBytes) {
      const limit = `${readableBytes(maxBytes).replace(/\.0+ /, ' ')} (${maxBytes} bytes)`;
      throw new ControlRefusedError('EntityTooLarge', `the request body is too long: the limit is ${limit}`);
    }
    parts.push(part);
  }
  // A body is often a file that somebody saved and sent with curl.
  const text = decodeBody(Buffer.concat(parts), invalid);
  if (text.trim() === '') return undefined;
  let body: unknown;
  try {
    body = parseJson(text);
  } catch (error) {
    if (error instanceof TooManyValuesError)
      throw new ControlRefusedError('EntityTooLarge', `the request body is too large: ${error.message}`);
    throw invalid('the request body is not valid JSON');
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) {
    throw invalid(`the request body has the field '${repeated.slice(0, 64)}' twice in one object`);
  }
  return body;
}

/**
 * Yields the body of a request. Nothing may be changed before it has ended without an error.
 * @throws AuthError if the body doesn't match the signature, or if the key lost its rights while the body arrived
 */
async function* verifiedBody(c: Context<AdminEnv>): AsyncGenerator<Uint8Array> {
  yield* decodePayload(chunksOf(c.req.raw.body), c.var.payload).stream;
  await c.var.confirmKey();
}

async function* chunksOf(body: ReadableStream<Uint8Array> | null): AsyncGenerator<Uint8Array> {
  if (body !== null) for await (const chunk of body) yield chunk;
}

import type { IncomingMessage } from 'node:http';
import { ApiError } from './api_error.ts';

export function hasBody({ headers }: IncomingMessage): boolean {
  return Number(headers['content-length'] ?? 0) !== 0 || headers['transfer-encoding'] !== undefined;
}

/**
 * Reads a whole body.
 * @throws ApiError TooLarge if it exceeds the limit, Unavailable if it is too slow, InvalidRequest if it breaks off
 */
export async function readBody(
  incoming: IncomingMessage,
  limits: { readonly maxBytes: number; readonly timeoutMs: number },
): Promise<Buffer> {
  const declared = Number(incoming.headers['content-length'] ?? 0);
  if (declared > limits.maxBytes) throw tooLarge(limits.maxBytes);
  if (!hasBody(incoming)) return Buffer.alloc(0);
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    let length = 0;
    const done = (): void => {
      clearTimeout(timer);
      incoming.off('data', onData).off('end', onEnd).off('error', onError).off('close', onClose);
    };
    const fail = (error: Error): void => {
      done();
      reject(error);
    };
    const onData = (piece: Buffer): void => {
      length += piece.length;
      if (length > limits.maxBytes) fail(tooLarge(limits.maxBytes));
      else pieces.push(piece);
    };
    const onEnd = (): void => {
      done();
      resolve(pieces.length === 1 && pieces[0] !== undefined ? pieces[0] : Buffer.concat(pieces, length));
    };
    const onError = (error: Error): void =>
      fail(
        new ApiError(
          'InvalidRequest',
          `the connection was lost before the end of the body: ${error.message}`,
        ),
      );
    const onClose = (): void =>
      fail(new ApiError('InvalidRequest', 'the connection was lost before the end of the body'));
    const timer = setTimeout(
      () => fail(new ApiError('Unavailable', 'the body was not received in time')),
      limits.timeoutMs,
    );
    incoming.on('data', onData).on('end', onEnd).on('error', onError).on('close', onClose);
  });
}

function tooLarge(maxBytes: number): ApiError {
  return new ApiError('TooLarge', `a body holds at most ${maxBytes} bytes`);
}

import type { ServerResponse } from 'node:http';
import { AuthError } from '../../auth/errors.ts';
import { BackendError } from '../../backend/errors.ts';
import { Waiters } from '../../base/async/waiting.ts';
import type { StreamEnd, StreamLine } from './api.ts';

interface StreamOptions {
  /** Returns the lines that were collected since the last call. */
  readonly take: () => Promise<readonly StreamLine[]>;
  /** Throws if the reader is no administrator any more. */
  readonly confirmKey: () => Promise<void>;
  readonly stopping: AbortSignal;
}

const pollMs = 100;
/** Lets proxies and readers tell a quiet stream from a lost connection. */
const heartbeatMs = 5000;
/** Time after which a reader that takes nothing is disconnected, so that its place is free for others. */
const maxStallMs = 600_000;

/**
 * Sends a feed as lines of JSON until the reader leaves, loses its rights, or the process stops. Nothing is taken from the
 * feed while the reader is behind, so the feed's queue is the only thing that fills.
 */
export async function sendStream(outgoing: ServerResponse, options: StreamOptions): Promise<void> {
  const { take, confirmKey, stopping } = options;
  const pause = new Waiters();
  const wake = (): void => pause.wakeAll();
  let sentMs = 0;
  const send = (lines: readonly StreamLine[]): void => {
    outgoing.write(lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    sentMs = performance.now();
  };
  outgoing.writeHead(200, { 'Content-Type': 'application/x-ndjson', 'X-Accel-Buffering': 'no' });
  send([{ type: 'listening' }]);
  stopping.addEventListener('abort', wake);
  try {
    while (!outgoing.destroyed) {
      const isBehind = outgoing.writableNeedDrain;
      const lines = isBehind ? undefined : await take();
      // The key is checked after the lines were taken, so that none of them is newer than the check.
      const refusal = await refusalOf(confirmKey);
      if (lines !== undefined && refusal === undefined) {
        if (lines.length > 0) send(lines);
        else if (performance.now() - sentMs >= heartbeatMs) send([{ type: 'listening' }]);
      }
      if (refusal !== undefined || stopping.aborted) {
        send([refusal ?? { type: 'end', error: 'ServiceUnavailable', message: 'the process stops' }]);
        if (isBehind) outgoing.destroy();
        return;
      }
      if (performance.now() - sentMs > maxStallMs) outgoing.destroy();
      await pause.wait(pollMs);
    }
  } finally {
    stopping.removeEventListener('abort', wake);
    outgoing.end();
  }
}

async function refusalOf(confirmKey: () => Promise<void>): Promise<StreamEnd | undefined> {
  try {
    await confirmKey();
    return undefined;
  } catch (error) {
    if (error instanceof AuthError) return { type: 'end', error: 'AccessDenied', message: error.message };
    // A key that can't be looked up may have been revoked.
    if (error instanceof BackendError)
      return { type: 'end', error: 'ServiceUnavailable', message: error.message };
    throw error;
  }
}

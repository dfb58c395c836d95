/**
 * A server loads this by `--import`. Each answer then tells how many chunks of bodies and how many promises the main thread
 * has had so far. No core counts as busy, whatever else runs on the machine.
 */
import { subscribe } from 'node:diagnostics_channel';
import type { ServerResponse } from 'node:http';
import { promiseHooks } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { IdleCores } from '../../base/runtime/idle_cores.ts';
import { IncomingClientBody } from '../../s3/http/client_body.ts';

const counts = { promises: 0, chunks: 0 };

if (isMainThread) {
  promiseHooks.onInit(() => (counts.promises += 1));
  IdleCores.prototype.read = () => ({ cores: 1, intervalMs: 250 });
  // The log's sample of a body sees each chunk, and adds no promise.
  const sample = { add: () => (counts.chunks += 1) };
  const expectContent = Reflect.get(IncomingClientBody.prototype, 'expectContent');
  IncomingClientBody.prototype.expectContent = function (this: IncomingClientBody, sizeBytes) {
    Object.assign(this, { sample });
    expectContent.call(this, sizeBytes);
  };
  subscribe('http.server.request.start', (message) => {
    const { response } = message as { response: ServerResponse };
    const writeHead = response.writeHead.bind(response);
    response.writeHead = ((...args: Parameters<typeof writeHead>) => {
      response.setHeader('x-steps', JSON.stringify(counts));
      return writeHead(...args);
    }) as typeof response.writeHead;
  });
}

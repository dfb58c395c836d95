import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { AnswerTooLongError, maxAnswerBytes, readAnswer, sendSigned } from './signed_call.ts';

async function ask(
  listener: RequestListener,
  options: { readonly silenceMs?: number } = {},
): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const key = { service: 's3d-admin', region: 'r', accessKeyId: 'AK', secretAccessKey: 'secret' };
  return readAnswer(await sendSigned({ ...key, ...options, url, method: 'GET', path: '/' }));
}

test('a listener that falls silent within its answer ends the call', async () => {
  const answer = ask((_, response) => response.write('{'), { silenceMs: 50 });
  await expect(answer).rejects.toThrow('silent for 0.05 s');
});

test('an answer above the limit is refused', async () => {
  const answer = ask((_, response) => response.end(Buffer.alloc(maxAnswerBytes + 1)));
  await expect(answer).rejects.toThrow(AnswerTooLongError);
});

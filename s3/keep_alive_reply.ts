import { withTimeout } from '../base/async/waiting.ts';
import { isRefusal, refusalOf } from './errors.ts';
import { errorElement } from './error_reply.ts';
import type { Call } from './exchange.ts';
import { xmlDeclaration } from './xml/write.ts';
import { type Reply, xmlReply } from './http/reply.ts';

/** MinIO never sends its status early. This is below the 30 seconds after which some clients and proxies give up. */
const patientMs = 20_000;

/** Headers and XML root element of a finished operation. */
interface FinalAnswer {
  readonly headers: Record<string, string>;
  readonly root: string;
}

/**
 * Answers an operation that may take long. If it finishes soon, the answer is an ordinary one. Otherwise status 200 and
 * the XML declaration are sent first, then white space every few seconds, so that no proxy closes the connection, and
 * finally the result. An error then becomes an `<Error>` document after status 200, as in S3's CompleteMultipartUpload
 * and CopyObject.
 */
export async function keepAliveXmlReply<T>(
  call: Call,
  work: Promise<T>,
  answer: (result: T) => FinalAnswer,
): Promise<Reply> {
  const { limits, dialect } = call.services;
  const keepAliveAfterMs = Math.max(limits.keepAliveAfterMs, dialect().patientAnswers ? patientMs : 0);
  if (await settlesWithin(work, keepAliveAfterMs)) {
    const { headers, root } = answer(await work);
    return xmlReply(root, { headers });
  }
  return {
    status: 200,
    headers: { 'content-type': 'application/xml' },
    body: { stream: keepAlive(call, work, answer) },
  };
}

async function* keepAlive<T>(
  call: Call,
  work: Promise<T>,
  answer: (result: T) => FinalAnswer,
): AsyncGenerator<Uint8Array> {
  yield Buffer.from(xmlDeclaration);
  while (!(await settlesWithin(work, call.services.limits.keepAliveEveryMs))) yield Buffer.from(' ');
  let text: string;
  try {
    text = answer(await work).root;
  } catch (error) {
    if (!isRefusal(error)) {
      call.services.logger.error(
        { requestId: call.requestId, err: error },
        'request failed after status 200 was sent',
      );
    }
    text = errorElement(refusalOf(error), {
      resource: `/${call.bucket}/${call.key}`,
      requestId: call.requestId,
      hostId: call.services.hostId,
    });
  }
  yield Buffer.from(text);
}

/** Returns whether the promise settles before the timeout. Never rejects. */
function settlesWithin(work: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  const settled = work.then(
    () => true,
    () => true,
  );
  return withTimeout(settled, { ms: timeoutMs, late: () => false });
}

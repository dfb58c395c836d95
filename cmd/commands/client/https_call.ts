import { AnswerTooLongError, readAnswer, sendSigned, type SignedCall } from '../../../auth/signed_call.ts';
import { kindOfStatus, UsageError } from '../../../server/errors.ts';

/** An error that an admin listener has answered. */
export class AnsweredError extends UsageError {
  /** The answer's `error`, such as `system_disk`. */
  readonly refusal: string | undefined;
  /** The message without the HTTP status. */
  readonly reason: string;

  constructor(message: string, status: number, refusal: string | undefined) {
    super(`${message} (${status})`, { kind: kindOfStatus(status) });
    this.refusal = refusal;
    this.reason = message;
  }
}

/**
 * Sends one signed request to an admin listener, for commands such as `s3d admin` and `s3d join`.
 * @returns the parsed JSON of the answer
 * @throws UsageError with the listener's error, or if the listener can't be reached
 */
export async function callAdmin(call: SignedCall): Promise<object> {
  const { url } = call;
  const { status, answer } = await sendSigned(call)
    .then(async (response) => ({ status: response.statusCode ?? 0, answer: await readAnswer(response) }))
    .catch((cause: unknown) => Promise.reject(failedCall(url, cause)));
  let parsed: object;
  try {
    parsed = JSON.parse(answer) as object;
  } catch {
    throw new UsageError(
      `${url.href}: answered ${status} and something that is not JSON; the admin listener is 1000 above the port of S3`,
      {
        kind: status >= 500 ? kindOfStatus(status) : 'config',
      },
    );
  }
  if (status >= 400) {
    const { message, error } = parsed as { readonly message?: string; readonly error?: string };
    throw new AnsweredError(message ?? answer, status, error);
  }
  return parsed;
}

/** Returns the error for a call to an admin listener that got no whole answer, with what may help. */
export function failedCall(url: URL, cause: unknown): UsageError {
  if (cause instanceof AnswerTooLongError)
    return new UsageError(`${url.host}: ${cause.message}`, { kind: 'failure' });
  const { message = '', code = 'no answer' } = cause as Partial<NodeJS.ErrnoException>;
  const hint = /SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY)/.test(code)
    ? "-tls-ca or AWS_CA_BUNDLE must name the store's certs/ca.pem"
    : 'is s3d running there? Use -url to try another address, such as that of --console-address';
  const text = `the admin listener at ${url.href} can't be reached: ${message === '' ? code : message}; ${hint}`;
  return new UsageError(text, { kind: 'unreachable', cause });
}

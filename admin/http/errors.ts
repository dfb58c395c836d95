import type { ErrorHandler } from 'hono';
import type { ContentfulStatusCode as Status } from 'hono/utils/http-status';
import type { Logger } from '../../base/logger.ts';
import { answerOf } from '../../control/error_answers.ts';
import type { AdminEnv } from '../options.ts';
import { loggedPath } from './login.ts';

/** A refusal whose status doesn't follow from its code. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly code: string;
  readonly status: Status;

  constructor(message: string, { code, status }: Pick<HttpError, 'code' | 'status'>) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

/** Returns the handler that answers the errors of all routes. The reason for an unexpected one is only in the log. */
export function answerErrors(logger: Pick<Logger, 'error'>): ErrorHandler<AdminEnv> {
  return (error, c) => {
    const isForAnybody = /^\/(?:console|account)\//.test(c.req.path);
    const { status, code, message } = error instanceof HttpError ? error : answerOf(error, { isForAnybody });
    if (status === 500) logger.error({ err: error, path: loggedPath(c) }, 'admin request failed');
    return c.json({ error: code, message }, status);
  };
}

import { RemoteError } from '../../backend/remotes/remote.ts';
import { HttpError } from '../http/errors.ts';

export function unsupported(message: string): HttpError {
  return new HttpError(message, { code: 'NotImplemented', status: 501 });
}

export function badRequest(code: string, message: string): HttpError {
  return new HttpError(message, { code, status: 400 });
}

/** Turns every failure of a remote into status 400, because mc would repeat a request ten times after a 503. */
export async function atRemote<T>(code: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof RemoteError ? badRequest(code, error.message) : error;
  }
}

export function notFound(code: string, message: string): HttpError {
  return new HttpError(message, { code, status: 404 });
}

import { OldStateError, UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { MissingCodecError } from '../content/compression/codecs.ts';
import { ContentDamagedError, ContentMissingError } from '../data_store.ts';
import { KeyNotFoundError, KeyRefusedError } from '../content/encryption/errors.ts';
import { BackendError } from '../errors.ts';
import { RemoteError } from '../remotes/remote.ts';
import type { EngineContext } from './context.ts';

/**
 * Translates errors of the metadata store and the data store into errors that a client may see. All others pass
 * unchanged: refusals (`BackendError`) and bugs.
 */
export async function translateErrors<Answer>(
  context: Pick<EngineContext, 'logger'>,
  operation: () => Promise<Answer>,
): Promise<Answer> {
  try {
    return await operation();
  } catch (error) {
    if (error instanceof OldStateError) throw new BackendError('ServiceUnavailable', error.message);
    if (error instanceof UnavailableError) throw unavailable(error);
    if (error instanceof UnknownOutcomeError) throw unavailable(error);
    if (error instanceof RemoteError) throw unavailable(error);
    // The check of Vault logs this once, and not for each request.
    if (error instanceof KeyRefusedError)
      throw withCause('ServiceUnavailable', 'The key service refuses the encryption key.', error);
    if (error instanceof KeyNotFoundError) {
      context.logger.error({ err: error }, 'content cannot be decrypted: its key is not in the keyring');
      throw unavailable(error);
    }
    if (error instanceof MissingCodecError) {
      context.logger.error({ err: error }, 'content cannot be decompressed: a library is missing');
      throw unavailable(error);
    }
    if (error instanceof ContentMissingError || error instanceof ContentDamagedError) {
      context.logger.error(
        { err: error },
        'content is missing or damaged although the metadata references it',
      );
      throw withCause('InternalError', 'We encountered an internal error. Please try again.', error);
    }
    throw error;
  }
}

function unavailable(cause: Error): BackendError {
  return withCause('ServiceUnavailable', 'Service is unable to handle request. Please try again.', cause);
}

function withCause(
  code: 'ServiceUnavailable' | 'InternalError',
  message: string,
  cause: Error,
): BackendError {
  const error = new BackendError(code, message);
  error.cause = cause;
  return error;
}

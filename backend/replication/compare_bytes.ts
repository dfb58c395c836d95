import { createHash } from 'node:crypto';
import { ContentDamagedError, ContentMismatchError, ContentMissingError } from '../data_store.ts';
import { BackendError } from '../errors.ts';
import { RemoteError } from '../remotes/remote.ts';
import { copyIdOf, findCopy, type Subject } from './destination.ts';
import { readSection } from './upload.ts';
import { keylessRead } from './ciphertext_protocol.ts';
import { ciphertextToCompare } from './send_ciphertext.ts';

const stepBytes = 8 * 1024 ** 2;

type Sample = Subject & { readonly proceed: () => Promise<void> };

/**
 * Reads a version on both sides. Content that a side has, but can't read, counts as different.
 * @returns `changed` if a side has deleted it meanwhile
 * @throws RemoteError
 */
export async function compareBytes(sample: Sample): Promise<'same' | 'different' | 'changed'> {
  const { row } = sample;
  let ours: string;
  try {
    const whole = { offset: 0, sizeBytes: row.sizeBytes };
    ours = await digestOf((await ciphertextToCompare(sample)) ?? (await readSection(sample, whole)), sample);
  } catch (error) {
    if (error instanceof BackendError && ['NoSuchVersion', 'PreconditionFailed'].includes(error.code))
      return 'changed';
    if ([ContentMismatchError, ContentMissingError, ContentDamagedError].some((one) => error instanceof one))
      return 'different';
    throw error;
  }
  // A store that finds damage in the middle of an answer breaks the connection, as a bad network does.
  const theirs = (await digestThere(sample)) ?? (await digestThere(sample));
  if (theirs === ours) return 'same';
  return (await findCopy(sample)) === undefined ? 'changed' : 'different';
}

/** Returns undefined if the destination answers, but not with all of the content. */
async function digestThere(sample: Sample): Promise<string | undefined> {
  const { remote, key, signal } = sample;
  let hasBegun = false;
  try {
    const { body } = await remote.get({ key, versionId: copyIdOf(sample), headers: keylessRead, signal });
    hasBegun = true;
    return await digestOf(body, sample);
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof RemoteError && (hasBegun || error.status === 500 || error.status === 404))
      return undefined;
    throw error;
  }
}

async function digestOf(body: AsyncIterable<Uint8Array>, { proceed }: Sample): Promise<string> {
  const hash = createHash('sha256');
  let unpacedBytes = 0;
  for await (const piece of body) {
    hash.update(piece);
    unpacedBytes += piece.length;
    if (unpacedBytes < stepBytes) continue;
    unpacedBytes = 0;
    await proceed();
  }
  return hash.digest('hex');
}

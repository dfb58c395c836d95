import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { RemoteError } from '../../remotes/remote.ts';
import type { Row } from '../../state/state_rows.ts';
import { remoteReader } from '../content/remote_content.ts';
import type { EngineContext } from '../context.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { tieredVersions } from '../rows/tier_rows.ts';
import { isDamage } from './mover.ts';
import { readContent } from './piece_copy.ts';

const sampleVersions = 8;

interface CheckOptions {
  readonly tier: string;
  readonly isUrgent: boolean;
  readonly signal?: AbortSignal;
  /** Resolves with whether the next part should be read too. */
  readonly goesOn: () => Promise<boolean>;
}

/**
 * Reads the last frame of each part of a version in a tier's list. The envelope then proves that the remote has the right
 * object at its full length.
 * @returns the version and the reason, if it can't be read
 * @throws errors that say nothing about this version, such as an outage
 */
export async function checkVersion(
  context: EngineContext,
  { key, value }: Row,
  { tier, isUrgent, signal, goesOn }: CheckOptions,
): Promise<string | undefined> {
  const list = tieredVersions(tier);
  const contentId = key.subarray(list.key.length);
  try {
    const whole = await readContent(context, contentId);
    for (const piece of whole.row.parts ?? [whole]) {
      const { remote } = (piece === whole ? whole : await readContent(context, piece.contentId)).row;
      if (remote?.envelope === undefined || remote.envelope.sizeBytes === 0) continue;
      const read = remoteReader(context, { ...remote, isUrgent }, signal);
      await Array.fromAsync(await read({ offset: remote.envelope.sizeBytes - 1, lengthBytes: 1 }));
      if (!(await goesOn())) break;
    }
    return undefined;
  } catch (error) {
    // A refusal may be about one object, which must not hold up the others.
    if (!isDamage(error) && !(error instanceof RemoteError && error.code === 'AccessDenied')) throw error;
    const { state } = context;
    if ((await state.exists('objects', deletedKey(contentId))) || !(await state.exists('state', key)))
      return undefined;
    const version = list.decode(value);
    return `version ${version.versionId} of ${JSON.stringify(`${version.bucket}/${version.key}`)} (${messageOf(error)})`;
  }
}

/** Checks the first part of a few versions while an operator waits, and returns a problem if there is one. */
export async function checkSample(context: EngineContext, tier: string): Promise<string | undefined> {
  const prefix = tieredVersions(tier).key;
  const { items } = await context.state.scan({ table: 'state', prefix, limit: sampleVersions });
  const options = { tier, isUrgent: true, goesOn: () => Promise.resolve(false) };
  try {
    const results = await mapConcurrently(items, sampleVersions, (row) =>
      checkVersion(context, row, options),
    );
    const unreadable = results.find((result) => result !== undefined);
    return unreadable && `can't read ${unreadable}`;
  } catch (error) {
    if (error instanceof RemoteError) return error.message;
    throw error;
  }
}

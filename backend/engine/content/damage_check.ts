/** Takes objects off the list of damaged ones once they are deleted, or can be read again. */
import { bytesEqual, toHex } from '../../../s3db/key_bytes.ts';
import { needsClientKey } from '../../content/frames/vault.ts';
import { ContentMismatchError } from '../../data_store.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent, type ContentRow } from '../rows/content_row.ts';
import { checksumOfPart } from './content_stream.ts';
import {
  followDamage,
  readDamage,
  unlistDamage,
  updateDamage,
  type Damage,
  type DamageReport,
} from './damage_list.ts';
import { reportMismatch, verified } from './verification.ts';

const pauses = { firstMs: 5000, longestMs: 600_000 };
/** Anybody can ask for the health, and so start a check. An object is therefore read for a hundredth of the time at most. */
const pausePerReadMs = 100;

/** Returns the damaged objects that still exist, and takes the others off the list. */
export async function remainingDamage(context: EngineContext): Promise<readonly Damage[]> {
  return (await reportDamage(context)).objects;
}

/** Does what `remainingDamage` does, and also tells whether the list has dropped something. */
export async function reportDamage(context: EngineContext): Promise<DamageReport> {
  const { objects: list, hasDropped } = await readDamage(context);
  const now = await Promise.all(list.map((one) => followDamage(context, one)));
  const changes = new Map(list.flatMap((one, at) => (now[at] === one ? [] : [[one, now[at]] as const])));
  if (changes.size > 0) await updateDamage(context, changes);
  return { objects: now.filter((one) => one !== undefined), hasDropped };
}

/** Reads the listed objects again in the background, one at a time, and each after ever longer pauses. */
export class DamageChecks {
  readonly #context: EngineContext;
  readonly #closing = new AbortController();
  /** The next check of each listed part that has had one. */
  readonly #next = new Map<string, { readonly dueMs: number; readonly pauseMs: number }>();
  #running: Promise<void> | undefined;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /** Starts the checks that are due, unless earlier ones still run. */
  startDue(list: readonly Damage[]): void {
    this.#running ??= this.#check(list).finally(() => (this.#running = undefined));
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#running;
  }

  async #check(list: readonly Damage[]): Promise<void> {
    const { monotonicMs } = this.#context;
    const { signal } = this.#closing;
    const byId = new Map(list.map((one) => [toHex(one.partId), one]));
    for (const id of this.#next.keys()) if (!byId.has(id)) this.#next.delete(id);
    for (const [id, damage] of byId) {
      const beganMs = monotonicMs();
      const { dueMs, pauseMs } = this.#next.get(id) ?? { dueMs: beganMs, pauseMs: pauses.firstMs };
      if (beganMs < dueMs || signal.aborted) continue;
      await readAgain(this.#context, damage, signal);
      const nowMs = monotonicMs();
      this.#next.set(id, {
        dueMs: nowMs + Math.max(pauseMs, pausePerReadMs * (nowMs - beganMs)),
        pauseMs: Math.min(2 * pauseMs, pauses.longestMs),
      });
    }
  }
}

/** Reads the content again, past all caches, and takes it off the list if it is whole: repaired, or its disk is back. */
export async function readAgain(context: EngineContext, damage: Damage, signal: AbortSignal): Promise<void> {
  try {
    if (await isWhole(context, damage, signal)) await unlistDamage(context, [damage.partId]);
  } catch (error) {
    context.logger.debug({ err: error }, 'a damaged object still cannot be read');
  }
}

async function isWhole(context: EngineContext, damage: Damage, signal: AbortSignal): Promise<boolean> {
  const { data, vault, checksums } = context;
  const [object, part] = await Promise.all([rowOf(context, damage.contentId), rowOf(context, damage.partId)]);
  if (object === undefined || part === undefined) return false;
  // Only content that was read whole moves to a tier.
  if (part.locator === undefined) return part.remote !== undefined;
  const { sizeBytes, locator, sealed } = part;
  if (needsClientKey(part)) {
    // Without the client's key, only the CRCs of the blocks can be checked.
    if (damage.isMismatch) return false;
    for await (const _ of await data.read(locator, { signal }));
    return true;
  }
  const content = { contentId: damage.partId, sizeBytes, locator, sealed };
  const listed = object.parts?.find(({ contentId }) => bytesEqual(contentId, damage.partId));
  const checksum = listed === undefined ? object.checksum : checksumOfPart(object, listed);
  try {
    const stream = await vault.read(content, { range: { offset: 0, lengthBytes: sizeBytes }, signal });
    for await (const _ of checksum ? verified(stream, { checksums, checksum, sizeBytes }) : stream);
    return true;
  } catch (error) {
    // The repair that the first read began may have failed, or ended with its process.
    if (error instanceof ContentMismatchError && data.heal !== undefined)
      await reportMismatch(context, { error, content, checksum, object: damage });
    throw error;
  }
}

async function rowOf({ state }: EngineContext, contentId: Uint8Array): Promise<ContentRow | undefined> {
  const bytes = await state.get('objects', contentId);
  return bytes && decodeContent(bytes);
}

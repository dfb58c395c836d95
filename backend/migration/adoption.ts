import { setMaxListeners } from 'node:events';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import type { MigrationSource } from '../engine/migration_source.ts';
import { seemsAllowed } from '../engine/versions/targets.ts';
import { BackendError } from '../errors.ts';
import { markArrived } from './copy_key.ts';
import { copyVersion } from './copy_version.ts';
import { addLink, replaceByLink } from './links.ts';
import { needOf } from './needs.ts';
import { migrationOf } from './rows.ts';
import { readHistory, type History, type SourceVersion } from './source.ts';
import { foreignOf, hasArrived, isOvertaken, openTransfer, type Transfer } from './transfer.ts';

/** Keys that are adopted at once. Callers who seem to have no rights get a small share of their own. */
const maxAdoptions = { allowed: 1024, doubtful: 16 };
const versionsAtOnce = 4;
/** A long history takes longer. Its adoption goes on, and the client's next attempt waits for it again. */
const maxWaitMs = 25_000;

/** Gives keys their history when clients ask for them before the worker has copied them. */
export class Adoptions {
  readonly #context: EngineContext;
  readonly #running = new Map<string, Promise<void>>();
  readonly #counts = { allowed: 0, doubtful: 0 };
  readonly #closing = new AbortController();

  constructor(context: EngineContext) {
    this.#context = context;
    setMaxListeners(0, this.#closing.signal);
  }

  readonly admit: MigrationSource['admit'] = async (bucket, { key, authorize }) => {
    const migration = migrationOf(bucket);
    if (migration === undefined || (await hasArrived({ context: this.#context, migration }, key))) return;
    const name = `${migration.id}/${key}`;
    let adoption = this.#running.get(name);
    if (adoption === undefined) {
      const share = seemsAllowed(bucket, { key, authorize }) ? 'allowed' : 'doubtful';
      if (this.#counts[share] >= maxAdoptions[share]) refuseBusy();
      this.#counts[share] += 1;
      adoption = this.#adopt(bucket, key).finally(() => {
        this.#counts[share] -= 1;
        this.#running.delete(name);
      });
      this.#running.set(name, adoption);
    }
    await withTimeout(adoption, { ms: maxWaitMs, late: refuseBusy });
  };

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled(this.#running.values());
  }

  async #adopt(bucket: LoadedBucket, key: string): Promise<void> {
    const transfer = await openTransfer(this.#context, bucket, {
      signal: this.#closing.signal,
      isUrgent: true,
    });
    try {
      await adoptHistory(transfer, await readHistory(transfer.source, key));
    } catch (error) {
      // The worker may have copied the key meanwhile, and freed its files.
      if (!(await hasArrived(transfer, key))) throw error;
    }
  }
}

export async function adoptHistory(transfer: Transfer, history: History): Promise<void> {
  const [newest, ...older] = history.versions;
  // A key that the source lacks gets no row, or reads could fill the metadata.
  if (newest === undefined) return;
  try {
    await adoptVersion(transfer, history, newest);
    await mapConcurrently(older, versionsAtOnce, (version) => adoptVersion(transfer, history, version));
    await markArrived(transfer, history.key);
  } catch (cause) {
    if (!(cause instanceof BackendError)) throw cause;
    // The refusal is about our write, and would mislead the client about its own request.
    throw Object.assign(
      new BackendError('ServiceUnavailable', 'The object has not been migrated yet. Please try again.'),
      { cause },
    );
  }
}

async function adoptVersion(transfer: Transfer, history: History, version: SourceVersion): Promise<void> {
  transfer.source.signal?.throwIfAborted();
  // The worker reports a conflict, or a lock that prevents a replacement. Clients can use the key meanwhile.
  const need = await needOf(transfer, { history, version, isLate: false }).catch(
    ignoring('OperationAborted'),
  );
  try {
    if (need === 'replacement') await replaceByLink(transfer, version).catch(ignoring('AccessDenied'));
    if (need !== 'import') return;
    if (version.deleteMarker)
      await copyVersion(transfer, version, foreignOf(transfer, version, { kind: 'import', operations: [] }));
    else await addLink(transfer, version);
  } catch (error) {
    if (!isOvertaken(error)) throw error;
  }
}

function ignoring(code: BackendError['code']): (error: unknown) => undefined {
  return (error) => {
    if (error instanceof BackendError && error.code === code) return undefined;
    throw error;
  };
}

function refuseBusy(): never {
  return refuse('SlowDown', 'The object is being migrated. Please try again.');
}

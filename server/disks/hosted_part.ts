/**
 * A shard node or replica that a storage thread runs while the main thread supervises its disk. Each session of the
 * supervisor has a port of its own, so nothing of a disk that has failed reaches the session after it.
 */
import type { MessagePort } from 'node:worker_threads';
import { Calls, newPort, type Functions } from '../../base/threads/calls.ts';
import type { ProcessContext } from '../process/context.ts';
import { Shutdown } from '../process/shutdown.ts';
import type { Threads } from '../process/threads/threads.ts';
import type { DataDirectory } from './directories.ts';
import { diskErrorKinds } from './disk_errors.ts';
import { diskContext, type DiskContext } from './own_disks.ts';
import type { Session } from './supervisor.ts';

type PartName = Pick<DataDirectory, 'role' | 'id'>;
type SupervisorOffer = Pick<Session, 'fail' | 'reportOpening'>;

interface SessionOffer {
  /** Afterwards, the functions of the part can be called too. */
  open(part: PartName & Pick<DiskContext, 'isNew' | 'isEssential'>): Promise<void>;
  end(reason: unknown): void;
  close(): Promise<boolean>;
}

/** Shorter than the supervisor's limit, so that the log names the step that hangs. */
const closeMs = 25_000;

/** Opens a part on its thread. It is closed with the session. */
export async function openHosted<Offer extends Functions<Offer>>(
  context: DiskContext,
  { threads, role, id }: PartName & { readonly threads: Threads },
): Promise<Calls<Offer>> {
  const { isNew, isEssential, signal } = context;
  signal.throwIfAborted();
  const port = newPort((other) => threads.storageOf(role, id).tell('host', other));
  const offer: SupervisorOffer = { fail: context.fatal, reportOpening: context.reportOpening };
  const calls = new Calls<SessionOffer>(port, { offer, errors: diskErrorKinds });
  signal.addEventListener('abort', () => calls.tell('end', signal.reason));
  context.shutdown.add(`${role} ${id} on its thread`, async () => {
    const isClean = await calls.call('close');
    void calls.answered().then(() => calls.close());
    if (!isClean) throw new Error('a part of it did not close');
  });
  await calls.call('open', { role, id, isNew, isEssential });
  return calls;
}

/**
 * Runs the storage thread's side of a session.
 * @param open for each role, opens a part and returns the functions that it offers
 */
export function hostPart(
  port: MessagePort,
  context: ProcessContext,
  open: Record<PartName['role'], (context: DiskContext, id: number) => Promise<object>>,
): void {
  const ended = new AbortController();
  const shutdown = new Shutdown(context.logger);
  const offer: SessionOffer = {
    open: async ({ role, id, isNew, isEssential }) => {
      const session: Session = {
        isNew,
        shutdown,
        signal: ended.signal,
        fail: (error) => supervisor.tell('fail', error),
        reportOpening: (progress) => supervisor.tell('reportOpening', progress),
      };
      Object.assign(offer, await open[role](diskContext(context, { session, isEssential }), id));
    },
    end: (reason) => ended.abort(reason),
    close: () => shutdown.close(closeMs),
  };
  const supervisor = new Calls<SupervisorOffer>(port, { offer, errors: diskErrorKinds });
}

import { MessageChannel, type Worker } from 'node:worker_threads';
import { startThread } from '../../../base/program_files.ts';
import { sharedEnvironment } from '../../../base/files/temp_folder.ts';
import { Calls, type Functions } from '../../../base/threads/calls.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { layoutOf } from '../layout.ts';
import { UsageError } from '../../errors.ts';
import { sharedReading } from '../../metrics/reading.ts';
import type { Family } from '../../metrics/registry.ts';
import type { ThreadContext } from '../thread_context.ts';
import type { MainOffer, ThreadOffer, ThreadStart } from './offers.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { patientClock } from '../../../base/time/patient_clock.ts';

/** The bundle has all programs in one folder. */
const [folder, extension] = import.meta.url.endsWith('.ts') ? ['../..', 'ts'] : ['.', 'js'];
/** Time without an answer after which a thread hangs. It gives the first one only when it has loaded its modules. */
const hangMs = { first: 120_000, later: 30_000 };
const checkEveryMs = 5000;
/** Time for a thread to stop, which includes its time for running requests. */
const stopMs = 27_000;
/** Time for which a scrape waits for a thread. */
const metricsMs = 1000;

/** A thread has ended or hangs. The stack of the main thread would say nothing about it. */
class ThreadError extends Error {
  override readonly name = 'ThreadError';
}

interface ThreadOptions extends Pick<ThreadStart, 'name' | 'shared'> {
  readonly program: 'gateway_thread' | 'storage_thread';
  /** Functions for this kind of thread, beside those of `MainOffer`. */
  readonly offer?: object;
}

/** A thread as the main thread sees it. If it fails or hangs, the process ends, as it does if the main thread fails. */
export class Thread<Offer extends Functions<Offer>> {
  readonly #name: string;
  readonly #worker: Worker;
  readonly #calls: Calls<ThreadOffer>;
  #stopping: Promise<void> | undefined;

  constructor(context: ThreadContext, { name, shared, program, offer }: ThreadOptions) {
    const { config, flags, roles, fatal, meters } = context;
    const { port1, port2: port } = new MessageChannel();
    const diagnosticsPort = context.diagnostics?.addThread();
    this.#name = name;
    this.#worker = startThread(new URL(`${folder}/${program}.${extension}`, import.meta.url), {
      name,
      argv: process.argv.slice(2),
      env: sharedEnvironment(),
      workerData: {
        name,
        config,
        flags,
        memory: context.memory,
        roles,
        rowChanges: context.rowChanges?.memory,
        ownServers: context.ownServers,
        admission: context.admission?.shared,
        diskSleep: context.diskSleep?.shared,
        cluster: { clusterId: context.identity.clusterId, secret: new Uint8Array(context.identity.secret) },
        shared,
        port,
        diagnosticsPort,
      } satisfies ThreadStart,
      transferList: diagnosticsPort === undefined ? [port] : [port, diagnosticsPort],
    });
    const common: MainOffer = { failed: fatal, scrape: async () => (await meters?.registry.metrics()) ?? '' };
    this.#calls = new Calls(port1, { offer: { ...common, ...offer }, errors: [UsageError] });
    this.#calls.tell('useSettings', context.settings.current, context.settings.ignored, layoutOf(context));
    this.#watch(fatal);
    // A thread that was given up during its start has no metrics that could be unknown.
    const metrics = async (): Promise<readonly Family[]> =>
      this.#calls.isClosed ? [] : this.#calls.call('metrics');
    meters?.registry.addThread(sharedReading(metrics, { waitMs: metricsMs }));
    context.onReload(`thread ${name}`, async () => this.#calls.tell('reload'));
  }

  /** Calls to the functions of this kind of thread. */
  get calls(): Calls<Offer> {
    return this.#calls;
  }

  useSettings(context: ThreadContext): Promise<void> {
    const { current, ignored } = context.settings;
    return this.#calls.call('useSettings', current, ignored, layoutOf(context));
  }

  /** Lets running requests finish for a limited time, then ends the thread. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    if (this.#calls.isClosed) return;
    const isClean = await withTimeout(this.#calls.call('stop'), { ms: stopMs, late: () => false });
    // Its end isn't awaited, because a thread can't end while one of its calls to a disk hangs.
    this.#calls.close();
    if (!isClean) throw new Error(`the thread ${this.#name} did not close all its parts`);
  }

  #watch(fatal: (error: Error) => void): void {
    const check = (ms: number): void => {
      const cancel = patientClock.after(ms, () => {
        const reason = `it has not answered for ${ms / 1000} s, although it had CPU time`;
        fatal(new ThreadError(`the thread ${this.#name} hangs: ${reason}`));
        this.#calls.close();
        void this.#worker.terminate();
      });
      // A thread that has ended is reported below.
      this.#calls.call('ping').then(() => {
        cancel();
        systemClock.after(checkEveryMs, () => check(hangMs.later));
      }, cancel);
    };
    check(hangMs.first);
    this.#worker.on('error', (error: unknown) =>
      fatal(error instanceof Error ? error : new Error(String(error))),
    );
    this.#worker.on('exit', (code) => {
      if (this.#stopping === undefined)
        fatal(new ThreadError(`the thread ${this.#name} ended with code ${code}`));
    });
  }
}

export async function stopAll(threads: readonly Pick<Thread<object>, 'stop'>[]): Promise<void> {
  const stops = threads.map((thread) => thread.stop());
  // The failure of one must not cut the others short.
  await Promise.allSettled(stops);
  await Promise.all(stops);
}

import { messageOf } from '../../base/text/error_causes.ts';
import { decodeMembers, membersKey } from '../../backend/distributed/members/members.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { abortable, withTimeout } from '../../base/async/waiting.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { essential } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { createOnce, readIfPresent, replaceFile } from '../certificates/files.ts';
import { isSame, type DataDirectory } from '../disks/directories.ts';
import { DiskCalls } from '../disks/disk_calls.ts';
import { hangMs } from '../disks/disk_watch.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import type { ProcessContext } from '../process/context.ts';
import {
  parseRecipients,
  recipientsFile,
  recipientsText,
  type Recipients,
  type StoreSecret,
} from './recipients.ts';
import { fileRows, recipientsRow } from './rows.ts';
import type { Draft } from './sealed_file.ts';
import { draftOf, needsFile, renewRecoveryFile } from './write.ts';

type Context = Pick<ProcessContext, 'config' | 'roles' | 'flags' | 'logger' | 'clock'> & {
  readonly identity: StoreSecret;
};

interface Sources {
  readonly state: Pick<GlobalState, 'get' | 'batch'>;
  readonly disks: Pick<OwnDisks, 'directories' | 'failed' | 'onChange'>;
  readonly configText: string;
}

const pollMs = 5000;
const startMs = 2000;

/**
 * Keeps the recovery files of this process's disks current, and records in the metadata whether they are. It writes
 * nothing in a store without a recovery key, or while the metadata, which may have a newer key, can't be read.
 */
export class RecoveryFileKeeper {
  readonly #context: Context;
  readonly #sources: Sources;
  readonly #loop: WorkLoop;
  readonly #firstRound = Promise.withResolvers<undefined>();
  readonly #calls = new DiskCalls({
    ms: hangMs,
    clock: patientForegroundClock,
    late: (path) => new Error(`${path} doesn't answer`),
  });
  #lastWarning: string | undefined;

  constructor(context: Context, sources: Sources) {
    this.#context = context;
    this.#sources = sources;
    this.#loop = new WorkLoop({
      name: 'the renewal of recovery files',
      turn: async (signal) => {
        await abortable(signal, () => this.renew()).finally(() => this.#firstRound.resolve(undefined));
        return pollMs;
      },
      failed: (error) => {
        const message = 'could not renew the recovery files; will retry';
        if (error instanceof UnavailableError) context.logger.debug({ err: error }, message);
        else this.#warnOnce(error, message);
        return pollMs;
      },
    });
  }

  /** Waits briefly for the first round, so that a new host has its files when it says that it is ready. */
  async start(shutdown: ProcessContext['shutdown']): Promise<void> {
    shutdown.add('recovery files', () => this.#loop.close());
    this.#sources.disks.onChange(() => this.wake());
    this.#loop.start();
    await withTimeout(this.#firstRound.promise, { ms: startMs, late: () => undefined });
  }

  wake(): void {
    this.#loop.wake();
  }

  /** Does one round. */
  async renew(): Promise<void> {
    const { state, disks, configText } = this.#sources;
    const { config, logger } = this.#context;
    const recipients = await this.#newestRecipients();
    if (recipients === undefined) return;
    const stored = await state.get('state', membersKey);
    const members = (stored === undefined ? [] : decodeMembers(stored).members)
      .filter((member) => member.state !== 'removed')
      .map(({ id, host, port }) => ({ id, host, port }));
    const draft = await this.#onDisk(config.base_path, () =>
      draftOf({ ...this.#context, configText, members }, recipients),
    ).catch(messageOf);
    // The path of a failed disk may lead to the system disk.
    const working = disks.directories.filter((one) => !disks.failed.some((disk) => isSame(disk, one)));
    const records = working.map(async (directory) => {
      const problem = typeof draft === 'string' ? draft : await this.#renewFile(directory, draft);
      const row = fileRows.at(`${directory.role}/${directory.id}`);
      const before = await row.read(state);
      if (before?.keyMadeMs === recipients.madeMs && before.problem === problem) return;
      if (problem !== undefined)
        logger.warn({ path: directory.path, problem }, 'the recovery file is not current');
      await state.batch({
        conditions: [essential],
        operations: [row.put({ keyMadeMs: recipients.madeMs, problem })],
      });
    });
    await Promise.allSettled(records);
    await Promise.all(records);
  }

  /** Returns why it failed, or undefined. */
  #renewFile(directory: DataDirectory, draft: Draft): Promise<string | undefined> {
    const { config, roles, clock } = this.#context;
    // A process that runs only a replica, as during a restore, must not pass for the newest description of its host.
    const isMinor = !roles.gateway && config.nodes.some(({ host }) => host === directory.host);
    const options = {
      draft,
      nowMs: isMinor ? undefined : clock(),
      creates: needsFile(directory, config),
      signal: this.#loop.signal,
    };
    return this.#onDisk(directory.path, () => renewRecoveryFile(directory, options)).then(
      () => undefined,
      messageOf,
    );
  }

  /**
   * Returns the newer of the host's and the metadata's recipients, and gives them to the other. So a new host learns the
   * key, and the restore of an older backup doesn't bring back a key that was replaced.
   */
  async #newestRecipients(): Promise<Recipients | undefined> {
    const { config, identity } = this.#context;
    const { state } = this.#sources;
    const file = recipientsFile(config);
    const onFile = <T>(call: () => Promise<T>): Promise<T | undefined> =>
      this.#onDisk(file, call).catch((error: unknown) => {
        this.#warnOnce(error, `${file} can't be used; the copy in the metadata counts`);
        return undefined;
      });
    const text = await onFile(() => readIfPresent(file));
    const own = parseRecipients(text ?? '', identity);
    const row = recipientsRow(identity);
    const from = await row.find(state);
    const shared = from?.row.recipients;
    if (own !== undefined && own.madeMs > (shared?.madeMs ?? 0)) {
      if (await row.replace(state, { from, to: { recipients: own }, conditions: [essential] })) return own;
      return (await row.read(state))?.recipients;
    }
    if (shared !== undefined && recipientsText(shared, identity) !== text) {
      const write = text === undefined ? createOnce : replaceFile;
      await onFile<unknown>(() => write(file, { text: recipientsText(shared, identity), mode: 0o600 }));
    }
    return shared;
  }

  async #onDisk<T>(path: string, call: () => Promise<T>): Promise<T> {
    this.#loop.signal.throwIfAborted();
    return this.#calls.run(path, call);
  }

  #warnOnce(error: unknown, message: string): void {
    if (messageOf(error) !== this.#lastWarning) this.#context.logger.warn({ err: error }, message);
    this.#lastWarning = messageOf(error);
  }
}

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { ConfigKey, ConfigValues, ShownConfig } from '../../admin/settings/api.ts';
import type { ConfigControl } from '../../admin/settings/config_control.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Logger } from '../../base/logger.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { essential } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { windowWarnings } from '../config/archive.ts';
import { describeRuntimeKeys } from '../config/runtime_descriptions.ts';
import { formatOfKey, requireEffect, runtimeKeys } from '../config/runtime_keys.ts';
import { requireRuntimeKey, withValue, type Settings } from '../config/settings.ts';
import { decodeValues, valuesRow as row, withValues } from '../config/stored_values.ts';
import { UsageError } from '../errors.ts';
import { formatGate } from '../history/format_gate.ts';
import type { ProcessContext } from '../process/context.ts';
import { putRow, tryBatch, unchanged } from '../../backend/state/state_rows.ts';

const pollMs = 5000;
const readMs = 2000;
const maxAttempts = 20;

type SettingsContext = Pick<
  ProcessContext,
  'settings' | 'logger' | 'shutdown' | 'diagnostics' | 'threads' | 'mainThread'
> & {
  readonly identity: Pick<ProcessContext['identity'], 'secret'>;
  readonly clock?: ProcessContext['clock'];
};

/** Keeps the settings of this process in line with the values in the metadata, and changes these values. */
export class StoredSettings implements ConfigControl {
  readonly #state: GlobalState;
  readonly #settings: Settings;
  readonly #logger: Logger;
  readonly #sealer: SecretSealer;
  readonly #threads: SettingsContext['threads'];
  readonly #requireFormat: ((version: number) => Promise<void>) | undefined;
  #values: ConfigValues = {};
  /** Numbers of the last read that began and of the last one that was applied, so that a slow read undoes nothing. */
  readonly #reads = { begun: 0, applied: 0 };

  private constructor(context: SettingsContext, state: GlobalState) {
    const { settings, logger, identity, threads, clock = Date.now } = context;
    // A store on the filesystem backend has only one process.
    this.#requireFormat = settings.fromFile.backend === 'filesystem' ? undefined : formatGate(state, clock);
    this.#sealer = new SecretSealer({ clusterSecret: identity.secret, randomBytes });
    this.#state = state;
    this.#threads = threads;
    this.#settings = settings;
    this.#logger = logger;
  }

  /** Reads the stored values, and follows them until the process ends. While the metadata can't be read, nothing changes. */
  static async open(context: SettingsContext, state: GlobalState): Promise<StoredSettings> {
    const stored = new StoredSettings(context, state);
    // The main thread passes its settings on to the others.
    if (context.mainThread !== undefined) return stored;
    context.settings.onChange((config) => context.diagnostics?.withhold(config));
    const turn = (): Promise<number> => stored.#refresh().then(() => pollMs);
    const failed = (error: unknown): number => {
      // Other parts report a database that is away.
      const level = error instanceof UnavailableError ? 'debug' : 'warn';
      context.logger[level]({ err: error }, 'could not read the runtime config; will retry');
      return pollMs;
    };
    await turn().catch(failed);
    const loop = new WorkLoop({ name: 'the watch of the runtime config', turn, failed });
    loop.start();
    context.shutdown.add('runtime config', () => loop.close());
    return stored;
  }

  async show(): Promise<ShownConfig> {
    await this.#refresh();
    return Object.fromEntries(
      Object.entries(runtimeKeys).map(([key, valueOf]) => [
        key,
        {
          value: valueOf(this.#settings.current),
          source: key in this.#values && !this.#settings.ignored.has(key) ? 'runtime' : 'file',
        },
      ]),
    );
  }

  describe(): readonly ConfigKey[] {
    return describeRuntimeKeys(this.#settings.fromFile);
  }

  async change(changes: ConfigValues): Promise<void> {
    refusing(() => this.#check(changes));
    // Turning a feature off needs nothing of older processes.
    for (const [key, value] of Object.entries(changes))
      if (value !== false) await this.#requireFormat?.(formatOfKey[key] ?? 0);
    await this.update((values) => ({ ...values, ...changes }));
  }

  /** Reads the stored values again, and returns the reason for each one that this process ignores. */
  async ignored(): Promise<ReadonlyMap<string, string>> {
    await this.#refresh();
    return this.#settings.ignored;
  }

  /** Returns what `look` makes of the stored values. Its mistakes are refused like those of a change. */
  async inspect<T>(look: (values: ConfigValues, sealer: SecretSealer) => T): Promise<T> {
    const values = decodeValues(await this.#state.get(row.table, row.key));
    return refusing(() => look(values, this.#sealer));
  }

  /** Replaces the stored values by the result of `change`, which may be called repeatedly. Null removes a value. */
  async update(change: (values: ConfigValues, sealer: SecretSealer) => ConfigValues): Promise<void> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const before = await this.#state.get(row.table, row.key);
      // Keys of later versions stay in the row.
      const values = Object.entries(refusing(() => change(decodeValues(before), this.#sealer))).filter(
        ([, value]) => value !== null,
      );
      const isStored = await tryBatch(this.#state, {
        // The settings of compaction are needed most when disks are full.
        conditions: [unchanged(row.key, before), essential],
        operations: [putRow(row.key, Buffer.from(JSON.stringify(Object.fromEntries(values))))],
      });
      if (isStored) return;
    }
    throw new UnavailableError('others change the config all the time; try again');
  }

  #check(changes: ConfigValues): void {
    Object.keys(changes).forEach(requireRuntimeKey);
    const values = Object.entries(changes).filter(([, value]) => value !== null);
    for (const entry of values) requireEffect(this.#settings.current, entry);
    values.reduce(withValue, this.#settings.current);
  }

  async #refresh(): Promise<void> {
    const read = ++this.#reads.begun;
    const values = decodeValues(await this.#state.get(row.table, row.key, { deadlineMs: readMs }));
    if (read > this.#reads.applied) {
      this.#reads.applied = read;
      if (!isDeepStrictEqual(values, this.#values)) this.#apply(values);
    }
    await this.#threads?.haveSettings();
  }

  #apply(values: ConfigValues): void {
    this.#values = values;
    const { config, ignored } = withValues(this.#settings.fromFile, values, this.#sealer);
    for (const [key, reason] of ignored) {
      this.#logger.warn({ key, reason }, 'this process ignores a value of the runtime config');
    }
    for (const [key, valueOf] of Object.entries(runtimeKeys)) {
      const [from, to] = [this.#settings.current, config].map(valueOf);
      if (!isDeepStrictEqual(from, to)) this.#logger.info({ key, from, to }, 'a setting changed');
    }
    if (config.gc.delay !== this.#settings.current.gc.delay) {
      for (const warning of windowWarnings(config)) this.#logger.warn({}, warning);
    }
    this.#settings.use(config, ignored);
  }
}

/** Turns a mistake in a value into a refusal of the request. */
function refusing<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw error instanceof UsageError ? new ControlRefusedError('InvalidArgument', error.message) : error;
  }
}

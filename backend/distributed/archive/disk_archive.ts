import { EngineContentIndex } from '../content_index.ts';
import { defaultTiming, type Timing } from '../ports.ts';
import type { ArchivePorts } from './archive_ports.ts';
import { HistoryStore } from './history_store.ts';
import { ArchiveSweep, type SweepRequest } from './sweep.ts';

/** The archive of the metadata on the shard nodes of a running store. */
export class DiskArchive {
  readonly #ports: ArchivePorts;
  readonly #sweep: ArchiveSweep;

  constructor(options: Omit<ArchivePorts, 'contents' | 'timing'> & { readonly timing?: Partial<Timing> }) {
    const timing = { ...defaultTiming, ...options.timing };
    this.#ports = { ...options, timing, contents: new EngineContentIndex(options.state) };
    this.#sweep = new ArchiveSweep(this.#ports);
  }

  /** Returns the files of a history. Its ID is any text of up to 100 bytes. */
  history(id: string): HistoryStore {
    return new HistoryStore(this.#ports, id);
  }

  /** See `ArchiveSweep`. It checks by itself whether it may delete, so it can be called at any time. */
  sweep(request: SweepRequest): Promise<void> {
    return this.#sweep.run(request);
  }
}

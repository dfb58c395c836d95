import type { Logger } from '../../base/logger.ts';
import type { Shutdown } from '../process/shutdown.ts';

type Stop = () => Promise<void>;

/** Work that runs for each part while it is in service. */
interface Companion<Part> {
  readonly start: (part: Part) => Stop | undefined;
  readonly running: Map<number, Stop | undefined>;
}

/** The parts of this process, for those who only use them. */
export type Nearby<Part> = Pick<InService<Part>, 'ids' | 'current'>;

/** The shard nodes, or the replicas, of this process that are in service now. They come and go with their disks. */
export class InService<Part> {
  /** IDs of all that the process runs, in service or not. */
  ids: readonly number[];
  readonly #parts = new Map<number, Part>();
  readonly #companions = new Set<Companion<Part>>();
  readonly #context: { readonly shutdown: Shutdown; readonly logger: Logger };

  constructor(ids: readonly number[], context: { readonly shutdown: Shutdown; readonly logger: Logger }) {
    this.ids = ids;
    this.#context = context;
  }

  /** The parts in service, by ID. The map follows later changes. */
  get current(): ReadonlyMap<number, Part> {
    return this.#parts;
  }

  /**
   * Calls `start` for each part that is in service, now or later. The function that it returns is called when the part
   * leaves service, or else when the process's shutdown reaches what is being opened now.
   */
  accompany(name: string, start: (part: Part) => Stop | undefined): void {
    const running = new Map([...this.#parts].map(([id, part]) => [id, start(part)]));
    const companion = { start, running };
    this.#companions.add(companion);
    this.#context.shutdown.add(name, async () => {
      this.#companions.delete(companion);
      await Promise.all([...running.keys()].map((id) => stop(companion, id)));
    });
  }

  /** Puts a part into service. Returns the function that takes it out, which never rejects. */
  enter(id: number, part: Part): Stop {
    this.#parts.set(id, part);
    for (const { start, running } of this.#companions) running.set(id, start(part));
    return async () => {
      this.#parts.delete(id);
      await Promise.all([...this.#companions].map((companion) => stop(companion, id))).catch(
        (error: unknown) =>
          this.#context.logger.warn(
            { id, err: error },
            'work for a disk that is out of service did not end cleanly',
          ),
      );
    };
  }
}

async function stop<Part>({ running }: Companion<Part>, id: number): Promise<void> {
  const stopOne = running.get(id);
  running.delete(id);
  await stopOne?.();
}

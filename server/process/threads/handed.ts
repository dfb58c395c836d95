import type { Logger } from '../../../base/logger.ts';
import { Reloads } from '../reloads.ts';
import type { ThreadContext } from '../thread_context.ts';

/** A secret that a gateway thread gets from the main thread, in place of a file that it would read at each SIGHUP. */
export class Handed<T> {
  readonly #reloads: Reloads;
  #value: T | undefined;

  constructor(logger: Logger) {
    this.#reloads = new Reloads(logger);
  }

  readonly read = async (): Promise<T> => {
    if (this.#value === undefined) throw new Error('the main thread has not handed this secret over');
    return this.#value;
  };

  readonly onReload: ThreadContext['onReload'] = (name, reload) => this.#reloads.add(name, reload);

  use(value: T): void {
    const isFirst = this.#value === undefined;
    this.#value = value;
    if (!isFirst) this.#reloads.request();
  }
}

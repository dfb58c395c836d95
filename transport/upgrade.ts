import { backoffMs, type Backoff } from '../base/async/backoff.ts';
import type { PeerConnection } from './connection.ts';

interface UpgradeOptions {
  readonly backoff: Backoff;
  /** Number of times that the pause before the first attempt is doubled. */
  readonly earlierPauses: number;
  /**
   * Makes one attempt to connect, within a limited time.
   * @throws TransportError
   */
  open(): Promise<PeerConnection>;
  /** Called with the better connection. From then on, the receiver is responsible for closing it. */
  opened(connection: PeerConnection): void;
  /** Called when an attempt has failed. More attempts follow. */
  failed(error: unknown): void;
}

/** Repeatedly tries to open a better connection while the current one is in use, until it succeeds or is stopped. */
export class Upgrade {
  readonly #options: UpgradeOptions;
  #pauses: number;
  #timer: NodeJS.Timeout | undefined;
  #trying: Promise<void> | undefined;
  #stopped = false;

  constructor(options: UpgradeOptions) {
    this.#options = options;
    this.#pauses = options.earlierPauses;
    this.#later();
  }

  /** Stops trying. Resolves when no attempt is under way. */
  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    await this.#trying;
  }

  #later(): void {
    const pauseMs = backoffMs(this.#pauses++, this.#options.backoff);
    this.#timer = setTimeout(() => {
      this.#trying = this.#try();
    }, pauseMs);
    this.#timer.unref();
  }

  async #try(): Promise<void> {
    let connection: PeerConnection;
    try {
      connection = await this.#options.open();
    } catch (error) {
      if (this.#stopped) return;
      this.#options.failed(error);
      this.#later();
      return;
    }
    if (this.#stopped) await connection.close();
    else this.#options.opened(connection);
  }
}

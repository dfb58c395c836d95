import type { Clock } from '../../base/time/clock.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Peer } from '../../transport/transport.ts';

interface PeerOnDemandOptions {
  readonly dial: () => Pick<Peer, 'call' | 'close'>;
  /** The connection is closed this long after the last answer has begun. Its body must be read by then. */
  readonly idleMs: number;
  readonly clock: Clock;
  readonly onCloseError: (error: unknown) => void;
}

/** Connection that exists only while it is used, so that an idle cluster sends no heartbeats on it. */
export class PeerOnDemand implements Pick<Peer, 'call' | 'close'> {
  readonly #options: PeerOnDemandOptions;
  #peer: Pick<Peer, 'call' | 'close'> | undefined;
  #stopTimer: (() => void) | undefined;
  #unanswered = 0;
  #isClosed = false;

  constructor(options: PeerOnDemandOptions) {
    this.#options = options;
  }

  async call(...args: Parameters<Peer['call']>): ReturnType<Peer['call']> {
    if (this.#isClosed) throw new TransportError('unreachable', 'the connection is closed');
    this.#stopTimer?.();
    this.#peer ??= this.#options.dial();
    this.#unanswered += 1;
    try {
      return await this.#peer.call(...args);
    } finally {
      this.#unanswered -= 1;
      if (this.#unanswered === 0) this.#hangUpLater();
    }
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#hangUp();
  }

  #hangUpLater(): void {
    const { clock, idleMs, onCloseError } = this.#options;
    if (!this.#isClosed) this.#stopTimer = clock.after(idleMs, () => void this.#hangUp().catch(onCloseError));
  }

  async #hangUp(): Promise<void> {
    const peer = this.#peer;
    this.#peer = undefined;
    this.#stopTimer?.();
    await peer?.close();
  }
}

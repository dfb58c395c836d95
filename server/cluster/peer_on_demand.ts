import type { Clock } from '../../base/clock.ts';
import { TransportError } from '../../transport/errors.ts';
import type { Peer } from '../../transport/transport.ts';

interface PeerOnDemandOptions {
  readonly dial: () => Pick<Peer, 'call' | 'close'>;
  /** The connection is closed when no call has begun for this long. No call may take longer. */
  readonly idleMs: number;
  readonly clock: Clock;
  readonly onCloseError: (error: unknown) => void;
}

/** Connection that exists only while it is used, so that an idle cluster sends no heartbeats on it. */
export class PeerOnDemand implements Pick<Peer, 'call' | 'close'> {
  readonly #options: PeerOnDemandOptions;
  #peer: Pick<Peer, 'call' | 'close'> | undefined;
  #stopTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(options: PeerOnDemandOptions) {
    this.#options = options;
  }

  async call(...args: Parameters<Peer['call']>): ReturnType<Peer['call']> {
    const { dial, clock, idleMs, onCloseError } = this.#options;
    if (this.#isClosed) throw new TransportError('unreachable', 'the connection is closed');
    this.#stopTimer?.();
    this.#stopTimer = clock.after(idleMs, () => void this.#hangUp().catch(onCloseError));
    this.#peer ??= dial();
    return this.#peer.call(...args);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#hangUp();
  }

  async #hangUp(): Promise<void> {
    const peer = this.#peer;
    this.#peer = undefined;
    this.#stopTimer?.();
    await peer?.close();
  }
}

import { setTimeout as sleep } from 'node:timers/promises';
import { CreditBudget } from './body_reader.ts';
import { ClientLane } from './client_lane.ts';
import type { ByteStream, Connection, Driver, DriverConnectOptions } from './driver.ts';
import { TransportError, messageOf } from './errors.ts';
import { type LaneKind, laneKinds } from './frame.ts';
import { Lane, type LaneIdentity } from './lane.ts';
import { Heartbeats } from './heartbeats.ts';
import { downAfterMs, receiveBudgetBytes } from './limits.ts';
import type { PeerId } from './transport.ts';

interface PeerConnectionOptions extends LaneIdentity {
  readonly driver: Driver;
  readonly peer: PeerId;
  readonly connect: DriverConnectOptions;
  onSuspect(suspect: boolean): void;
  /** Called while one lane is silent although the peer answers on others. */
  onStalled(): void;
  onLost(error: TransportError): void;
}

/** Interval for checking whether a connection that was replaced has active calls. */
const retireCheckMs = 250;

/**
 * Connection to a peer, with its three lanes (streams) and their heartbeats. If one lane fails, the whole connection is
 * closed. It is never reused.
 */
export class PeerConnection {
  readonly #options: PeerConnectionOptions;
  readonly #connection: Connection;
  readonly #lanes = new Map<LaneKind, ClientLane>();
  /** Stream of the lane that is being authenticated. A driver may leave it open when the connection is lost. */
  #opening: ByteStream | undefined;
  #heartbeats: Heartbeats | undefined;
  #over = false;

  private constructor(options: PeerConnectionOptions, connection: Connection) {
    this.#options = options;
    this.#connection = connection;
  }

  /**
   * Connects and opens all lanes.
   * @throws TransportError if any part fails; everything is closed again then
   */
  static async open(options: PeerConnectionOptions): Promise<PeerConnection> {
    const connection = await options.driver.connect(options.connect);
    const self = new PeerConnection(options, connection);
    connection.onLost((error) =>
      self.#lose(new TransportError('unreachable', error.message, { cause: error })),
    );
    const budget = options.driver.receiveBudget ?? new CreditBudget(receiveBudgetBytes);
    try {
      // Open the lanes one after the other, because HTTP/3 derives their priority from the order of the stream IDs.
      for (const kind of laneKinds) {
        self.#opening = await connection.openStream();
        if (self.isOver) break;
        const lane = await Lane.open(self.#opening, { ...options, kind });
        self.#opening = undefined;
        self.#lanes.set(kind, new ClientLane({ lane, budget, onClosed: (error) => self.#lose(error) }));
      }
    } catch (error) {
      self.#over = true;
      await connection.close();
      throw error instanceof TransportError
        ? error
        : new TransportError('unreachable', messageOf(error), { cause: error });
    }
    if (self.isOver) {
      await connection.close();
      throw new TransportError('unreachable', 'the connection was lost while it was opened');
    }
    self.#heartbeats = new Heartbeats({
      lanes: [self.lane('small').lane, self.lane('raft').lane, self.lane('bulk').lane],
      onSuspect: (suspect) => options.onSuspect(suspect),
      onStalled: () => options.onStalled(),
      onBeat: () => {
        // Where large packets vanish, all connections then fall silent at once, and not each when it is needed.
        if (/(?:http[23]|tls)$/.test(connection.via)) self.lane('small').lane.pad();
      },
      onDown: () => self.#lose(new TransportError('unreachable', `silent for ${downAfterMs} ms`)),
    });
    self.#heartbeats.start();
    return self;
  }

  /** Name of the driver that the connection uses. `auto` chooses `http3`, `tls` or `http2`. */
  get via(): string {
    return this.#connection.via;
  }

  /** Whether at least one lane is silent. */
  get isStalled(): boolean {
    return this.#heartbeats?.isStalled ?? false;
  }

  lane(kind: LaneKind): ClientLane {
    const lane = this.#lanes.get(kind);
    if (lane === undefined) throw new Error(`there is no lane ${kind}`);
    return lane;
  }

  /**
   * Waits until all calls have ended, then closes the connection. That takes a limited time, because every call either
   * makes progress or reaches its deadline. No new calls may be started.
   */
  async retire(): Promise<void> {
    while (!this.isOver && [...this.#lanes.values()].some((lane) => !lane.idle)) {
      await sleep(retireCheckMs, undefined, { ref: false });
    }
    if (!this.isOver) await this.close();
  }

  async close(): Promise<void> {
    this.#end(new TransportError('cancelled', 'the peer was closed'));
    await this.#connection.close();
  }

  /** Gives up a connection that was replaced because the peer is silent. Its calls fail, so that they can be repeated. */
  abandon(error: TransportError): void {
    this.#lose(error);
  }

  #lose(error: TransportError): void {
    if (this.#over) return;
    this.#end(error);
    this.#connection.close().catch((cause: unknown) => {
      this.#options.connect.logger?.warn({ error: messageOf(cause) }, 'closing a lost connection failed');
    });
    this.#options.onLost(error);
  }

  #end(error: TransportError): void {
    this.#over = true;
    this.#opening?.destroy();
    this.#heartbeats?.close();
    for (const lane of this.#lanes.values()) lane.close(error);
  }

  /** Whether the connection was lost or closed. */
  get isOver(): boolean {
    return this.#over;
  }
}

import { createRequire } from 'node:module';
import { hasCode } from '../../../base/system_errors.ts';
import { causesOf } from '../../../base/text/error_causes.ts';
import { given } from '../../../base/given.ts';
import type { JetStreamClient } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/transport-node';
import { brokerInFlight, UndeliverableError, type Destination, type OutgoingEvent } from '../destination.ts';
import { withTimeout } from '../../../base/async/waiting.ts';

interface NatsOptions {
  readonly name: string;
  /**
   * URLs of the form `nats://host:port` or `tls://host:port`. If one of them has the scheme `tls`, all connections need
   * TLS, also those to servers of the cluster that the broker names. With `nats`, TLS is used if the server offers it.
   */
  readonly servers: readonly string[];
  /** Subject to publish to. A JetStream stream on the broker must store it. */
  readonly subject: string;
  readonly token?: string | undefined;
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** With false, an event is delivered once the server has it, even if nobody has subscribed. */
  readonly jetstream?: boolean | undefined;
}

const timeoutMs = 5000;
/** The client library ignores schemes, so those that other software uses for TLS must not end in plain text either. */
const tlsScheme = /^\s*(?:tls|ssl|https):/i;
/** JetStream's code for a message above the `max_msg_size` of its stream. */
const exceedsStreamLimit = 10_054;

interface Link {
  readonly connection: NatsConnection;
  readonly client: JetStreamClient;
}

/**
 * Publishes events to a NATS subject. JetStream acknowledges an event when a stream has stored it. If no stream stores
 * this subject, the delivery fails. The event's ID is also the message ID, so the stream drops duplicates within its
 * deduplication window.
 */
export class NatsDestination implements Destination {
  readonly type = 'nats';
  readonly name: string;
  readonly maxInFlight: number = brokerInFlight;
  readonly #options: NatsOptions;
  #link: Promise<Link> | undefined;

  constructor(options: NatsOptions) {
    this.name = options.name;
    this.#options = options;
  }

  async deliver(event: OutgoingEvent, signal: AbortSignal): Promise<void> {
    try {
      await this.#publish(event, signal);
    } catch (error) {
      const refusal = causesOf(error).find(isTooLarge);
      throw refusal === undefined ? error : new UndeliverableError(refusal.message);
    }
  }

  async #publish(event: OutgoingEvent, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { client, connection } = await this.#connected();
    // The event may be under way again by now.
    signal.throwIfAborted();
    if (this.#options.jetstream === false) {
      const late = (): never => {
        throw new Error(`NATS did not answer within ${timeoutMs} ms`);
      };
      // The library would buffer each attempt while it has no connection.
      await withTimeout(connection.rtt(), { ms: timeoutMs, late });
      connection.publish(this.#options.subject, event.body);
      await withTimeout(connection.flush(), { ms: timeoutMs, late });
      return;
    }
    await client.publish(this.#options.subject, event.body, { msgID: event.id, timeout: timeoutMs });
  }

  async close(): Promise<void> {
    const link = this.#link;
    this.#link = undefined;
    // If the connection was never established, there is nothing to close.
    const made = await link?.catch(() => undefined);
    await made?.connection.close();
  }

  /**
   * Returns the connection. It is created on first use and again after it was closed. Lost connections reconnect
   * automatically.
   */
  async #connected(): Promise<Link> {
    const link = (this.#link ??= this.#connect());
    try {
      return await link;
    } catch (error) {
      if (this.#link === link) this.#link = undefined;
      throw error;
    }
  }

  async #connect(): Promise<Link> {
    const { servers, token, username: user, password: pass } = this.#options;
    // The libraries are big, and most gateways deliver nothing.
    const [{ connect }, { jetstream }] = await Promise.all([
      import('@nats-io/transport-node'),
      import('@nats-io/jetstream'),
    ]);
    const connection = await connect({
      servers: [...servers],
      name: 's3d',
      timeout: timeoutMs,
      maxReconnectAttempts: -1,
      ...given({ token, user, pass }),
      // With this option, the library refuses a server without TLS before it sends the token.
      ...(servers.some((server) => tlsScheme.test(server)) ? { tls: {} } : {}),
    });
    void connection.closed().then(() => {
      this.#link = undefined;
    });
    return { connection, client: jetstream(connection) };
  }
}

/** The library checks the server's `max_payload` itself, and its error for that has no code. */
function isTooLarge(error: Error): boolean {
  return (
    ('code' in error && error.code === exceedsStreamLimit) ||
    error.message.includes('max_payload size exceeded')
  );
}

/** Returns the optional packages that this destination needs and that aren't installed. Loads none of them. */
export function missingNatsPackages(): string[] {
  const { resolve } = createRequire(import.meta.url);
  return ['@nats-io/transport-node', '@nats-io/jetstream'].filter((name) => {
    try {
      resolve(name);
      return false;
    } catch (error) {
      if (!hasCode(error, 'MODULE_NOT_FOUND')) throw error;
      return true;
    }
  });
}

/** What the destinations for Kafka, AMQP, MQTT, Redis and PostgreSQL share: one connection, which nothing outlives. */
import { isIP } from 'node:net';
import { abortable } from '../../../base/async/waiting.ts';
import { given } from '../../../base/given.ts';
import type { HostPort } from '../../../base/http/address.ts';
import { causesOf, messageOf } from '../../../base/text/error_causes.ts';
import { brokerInFlight, UndeliverableError, type Destination, type OutgoingEvent } from '../destination.ts';
import type { MinioEvent } from '../minio_event.ts';

/** Time limit for opening a connection. */
export const connectMs = 5000;
/** Name of the header or property with the event's ID. */
export const idHeader = 'x-s3d-event-id';

export interface Login {
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  /** Trusted CAs, the client's certificate and its key, in PEM format. */
  readonly tls: { readonly ca?: string; readonly cert?: string; readonly key?: string };
}

/** One connection, as the code for a broker sees it. */
export interface Link {
  readonly login: Login;
  /** Aborts when the connection must close. Nothing may be sent from then on. */
  readonly signal: AbortSignal;
  /** Reports that the connection is broken. */
  readonly lost: (error: unknown) => void;
}

export type BrokerEvent = OutgoingEvent & { readonly message: MinioEvent };

/**
 * Sends an event once, and resolves when the broker has confirmed it.
 * @throws RefusedError or UndeliverableError if the connection can still be used
 */
export type Publish = (event: BrokerEvent) => Promise<void>;

/** The broker has answered that it doesn't take this event now. It may later, such as when a queue has room again. */
export class RefusedError extends Error {}

interface BrokerOptions {
  readonly name: string;
  readonly type: string;
  /** Called for each new connection, so files with secrets can be replaced. */
  readonly readLogin: () => Promise<Login>;
  readonly connect: (link: Link) => Promise<Publish>;
}

interface Connection {
  readonly end: AbortController;
  readonly opened: Promise<Publish>;
}

/**
 * Publishes events to a broker. The libraries neither reconnect, retry nor keep events, because an event that they sent
 * later could overtake or follow others of its key. After any doubt, the connection is dropped with all that it holds,
 * and the queue sends the events again over a new one.
 */
export class BrokerDestination implements Destination {
  readonly name: string;
  readonly type: string;
  readonly maxInFlight: number = brokerInFlight;
  readonly #options: BrokerOptions;
  #connection: Connection | undefined;
  #password: string | undefined;

  constructor(options: BrokerOptions) {
    this.name = options.name;
    this.type = options.type;
    this.#options = options;
  }

  async deliver(event: OutgoingEvent, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const message = JSON.parse(event.body) as MinioEvent;
    if (this.#connection?.end.signal.aborted === true) this.#connection = undefined;
    const { end, opened } = (this.#connection ??= this.#connect());
    const limit = AbortSignal.any([signal, end.signal]);
    try {
      const publish = await abortable(limit, () => opened);
      await abortable(limit, () => publish({ ...event, message }));
    } catch (error) {
      const isFinal = error instanceof UndeliverableError;
      if (!isFinal && !(error instanceof RefusedError)) end.abort(error);
      const reason = this.#password
        ? reasonOf(error).replaceAll(this.#password, '[withheld]')
        : reasonOf(error);
      if (isFinal) throw new UndeliverableError(reason);
      // It has no cause, because errors of the libraries may carry their options, with the login.
      throw new Error(`the ${this.type} destination ${this.name} did not confirm an event: ${reason}`);
    }
  }

  close(): Promise<void> {
    this.#connection?.end.abort(new Error('the destination was closed'));
    return Promise.resolve();
  }

  #connect(): Connection {
    const end = new AbortController();
    const opened = this.#options.readLogin().then((login) => {
      this.#password = login.password;
      return this.#options.connect({ login, signal: end.signal, lost: (error) => end.abort(error) });
    });
    return { end, opened };
  }
}

/** Returns the options of `tls.connect` for a server. Its certificate is always verified. */
export function tlsOptions({ host }: HostPort, { tls }: Login): Login['tls'] & { servername?: string } {
  return { ...tls, ...given({ servername: isIP(host) === 0 ? host : undefined }) };
}

/** Returns the messages of an error and its causes. Of several attempts, it follows the first. */
function reasonOf(error: unknown): string {
  const texts = causesOf(error).flatMap((one) =>
    one instanceof AggregateError && one.errors.length > 0
      ? [one.message, reasonOf(one.errors[0])]
      : one.message,
  );
  return [...new Set(texts)].filter(Boolean).join(': ') || messageOf(error);
}

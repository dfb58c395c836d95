/** What the real servers of brokers have in common for tests and benchmarks. */

export const password = 'open sesame/%41';

export type Table = Readonly<Record<string, unknown>>;

export interface EventRecord {
  readonly eventName: string;
  readonly source: { readonly userAgent: string };
  readonly s3: {
    readonly object: { readonly key: string; readonly size?: number; readonly sequencer: string };
  };
}

/** A server with the user `s3d`. With TLS, it also demands a client certificate. */
export interface Broker {
  /** Keys of a destination with TLS, without the login. */
  readonly secure: Table & { readonly type: string };
  /** The keys that differ without TLS. */
  readonly plain: Table;
  /** Matches what the library says about a wrong password. */
  readonly refusal: RegExp;
  /** Matches what it says about a message above `maxMessageBytes`. Absent if it has no such limit. */
  readonly tooLarge?: RegExp;
  start(): Promise<void>;
  /** Sends SIGKILL. */
  kill(): Promise<unknown>;
  /** Returns all that has arrived, in the order in which a consumer gets the events of a key. */
  received(): Promise<readonly EventRecord[]>;
  remove?(): Promise<unknown>;
}

export interface ServerOptions {
  /** Size above which the server refuses a message. */
  readonly maxMessageBytes: number;
  /** Returns the port at which clients without TLS reach a port of the server, such as that of a proxy. */
  readonly reach: (port: number) => Promise<number>;
}

/** Returns the record of a message in MinIO's format. */
export function recordOf(message: string): EventRecord {
  return (JSON.parse(message) as { Records: [EventRecord] }).Records[0];
}

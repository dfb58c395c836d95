import type { Registry } from 'prom-client';
import { given } from '../../base/given.ts';
import type { ByteStream, Connection, Driver } from '../../transport/driver.ts';
import { selectDriver, type DriverName } from '../../transport/drivers/select.ts';
import { readCounter, readGauge, type Sample } from './instruments.ts';

/** Maximum number of pairs of peer and protocol. Only administrators add peers. */
const maxLinks = 2000;

/** Figures of all connections to one peer over one protocol. */
interface Link {
  readonly labels: { readonly peer: string; readonly protocol: string };
  sentBytes: number;
  receivedBytes: number;
  open: number;
  /** Open connections that don't use the preferred protocol. */
  openFallbacks: number;
  fallbacks: number;
}

/**
 * Counts the traffic between processes. Only the side that connects counts, in both directions. It knows its peer, and the
 * sum over all processes has each byte once.
 */
export class TrafficMeters {
  readonly #links = new Map<string, Link>();

  constructor(registry: Registry) {
    const labelNames = ['peer', 'protocol'];
    const each = (field: Exclude<keyof Link, 'labels'>, more = {}): Sample[] =>
      [...this.#links.values()].map((link) => [{ ...link.labels, ...more }, link[field]]);
    readCounter(registry, {
      name: 's3d_transport_bytes_total',
      help: 'Bytes on the connections that this process has opened to shard nodes and databases, before TLS',
      labelNames: [...labelNames, 'direction'],
      read: () => [...each('sentBytes', { direction: 'out' }), ...each('receivedBytes', { direction: 'in' })],
    });
    readGauge(registry, {
      name: 's3d_transport_connections',
      help: 'Open connections of this process to shard nodes and databases',
      labelNames,
      read: () => each('open'),
    });
    readGauge(registry, {
      name: 's3d_transport_fallback_connections',
      help: 'Open connections that do not use the preferred protocol, such as TLS to a shard node while UDP is blocked',
      labelNames,
      read: () => each('openFallbacks'),
    });
    readCounter(registry, {
      name: 's3d_transport_fallbacks_total',
      help: 'Connections that were opened over another protocol than the preferred one',
      labelNames,
      read: () => each('fallbacks'),
    });
  }

  /** Returns a driver that counts what passes through the connections that it opens. */
  metered(selected: DriverName | Driver): Driver {
    const chosen = selectDriver(selected);
    const wrap = (driver: Driver): Driver => ({
      name: driver.name,
      ...given({ receiveBudget: driver.receiveBudget }),
      listen: (options, accept) => driver.listen(options, accept),
      connect: async (options) => {
        const connection = await driver.connect(options);
        // The name in a certificate begins with the peer's ID, such as `node-2`.
        const [peer = ''] = options.servername.split('.');
        return meteredConnection(connection, {
          link: this.#link({ peer, protocol: connection.via }),
          isFallback: chosen.better?.(connection.via) !== undefined,
        });
      },
      better: (via) => wrapped(driver.better?.(via)),
      other: (via) => wrapped(driver.other?.(via)),
    });
    const wrapped = (driver: Driver | undefined): Driver | undefined => driver && wrap(driver);
    return wrap(chosen);
  }

  #link({ peer, protocol }: Link['labels']): Link {
    const hasRoom = this.#links.size < maxLinks || this.#links.has(`${peer} ${protocol}`);
    const labels = { peer: hasRoom ? peer : 'other', protocol };
    const key = `${labels.peer} ${protocol}`;
    const unused = { labels, sentBytes: 0, receivedBytes: 0, open: 0, openFallbacks: 0, fallbacks: 0 };
    const link = this.#links.get(key) ?? unused;
    this.#links.set(key, link);
    return link;
  }
}

function meteredConnection(
  connection: Connection,
  { link, isFallback }: { readonly link: Link; readonly isFallback: boolean },
): Connection {
  const fallbacks = isFallback ? 1 : 0;
  link.open += 1;
  link.openFallbacks += fallbacks;
  link.fallbacks += fallbacks;
  let isOpen = true;
  const ended = (): void => {
    if (!isOpen) return;
    isOpen = false;
    link.open -= 1;
    link.openFallbacks -= fallbacks;
  };
  return {
    via: connection.via,
    openStream: async () => meteredStream(await connection.openStream(), link),
    onLost: (listener) =>
      connection.onLost((error) => {
        ended();
        listener(error);
      }),
    close: () => {
      ended();
      return connection.close();
    },
  };
}

function meteredStream(stream: ByteStream, link: Link): ByteStream {
  return {
    // The handshake needs this to detect a relay.
    get binding() {
      return stream.binding;
    },
    givesChunks: stream.givesChunks === true,
    isAlone: stream.isAlone === true,
    start: (events) =>
      stream.start({
        onData: (chunk) => {
          link.receivedBytes += chunk.length;
          events.onData(chunk);
        },
        copies: (sizeBytes) => events.copies?.(sizeBytes) === true,
        onDrain: () => events.onDrain(),
        onClose: (error) => events.onClose(error),
      }),
    write: (chunk) => {
      link.sentBytes += chunk.length;
      return stream.write(chunk);
    },
    end: () => stream.end(),
    destroy: () => stream.destroy(),
  };
}

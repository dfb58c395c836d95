import { sleep, systemClock } from '../../base/time/clock.ts';
import { given } from '../../base/given.ts';
import { native } from '../../base/runtime/native.ts';
import type { Connection, Driver, DriverConnectOptions, Listener } from '../driver.ts';
import { TransportError, messageOf } from '../errors.ts';
import { headStartMs, rescueHeadStartMs } from '../limits.ts';
import { tlsDriver } from './http2.ts';
import { http3Driver, loadHttp3 } from './http3.ts';

/**
 * Uses HTTP/3 if possible, otherwise TCP as the driver `tls` does. A listener accepts both on the same port number, or only TCP if the
 * HTTP/3 library cannot be loaded. If a connection falls back to TCP, a peer tries HTTP/3 again from time to time.
 * Without native socket options it prefers TCP, because HTTP/3 would then send fragments, which some paths drop.
 */
export const autoDriver: Driver =
  native === undefined ? eitherOf(tlsDriver, http3Driver, 'auto') : eitherOf(http3Driver, tlsDriver, 'auto');

/** Like `auto`, but prefers TCP. Uses HTTP/3 only where that is blocked. */
export const tcpFirstDriver: Driver = eitherOf(tlsDriver, http3Driver, 'auto over TCP');

/**
 * Replaces a silent HTTP/3 connection. If large packets vanish, TCP doesn't get through either. But a new QUIC connection
 * does: the library finds out the path's MTU when it connects, and never again.
 */
const afterSilentQuic: Driver = {
  ...tlsDriver,
  connect: (options) =>
    connectEither({ preferred: tlsDriver, other: http3Driver, headStartMs: rescueHeadStartMs }, options),
};

function eitherOf(preferred: Driver, other: Driver, name: string): Driver {
  return {
    name,
    ...given({ receiveBudget: preferred.receiveBudget }),
    listen,
    connect: (options) => connectEither({ preferred, other, headStartMs }, options),
    better: (via) => (driverOf(via) === preferred ? undefined : preferred),
    other: (via) => (via === http3Driver.name ? afterSilentQuic : http3Driver),
  };
}

async function listen(...[options, accept]: Parameters<Driver['listen']>): Promise<Listener> {
  try {
    await loadHttp3();
  } catch (error) {
    options.logger?.warn({ reason: messageOf(error) }, 'listening on TCP only, without HTTP/3');
    return tlsDriver.listen(options, accept);
  }
  return http3Driver.listen(options, accept);
}

/** Connects with the preferred driver. If that fails or takes long, tries the other one too, and uses the quicker one. */
async function connectEither(
  {
    preferred,
    other,
    headStartMs,
  }: { readonly preferred: Driver; readonly other: Driver; readonly headStartMs: number },
  options: DriverConnectOptions,
): Promise<Connection> {
  const first = attempt(preferred, options);
  const early = await Promise.race([
    first.settled,
    sleep(headStartMs, { clock: systemClock }).then(() => undefined),
  ]);
  if (early instanceof TransportError || early === undefined) {
    const second = attempt(other, options);
    const quicker = await Promise.any([first.connection, second.connection]).catch(() => undefined);
    if (quicker === undefined) {
      // The preferred driver's error is about the peer, the other one's may only be about a missing library.
      return first.connection;
    }
    const isFirst = driverOf(quicker.via) === preferred;
    (isFirst ? second : first).abandon();
    if (!isFirst) {
      const reason = early?.message ?? `no answer in ${headStartMs} ms`;
      const { host, port } = options;
      // A peer that is just starting, or busy, causes this too. A warning follows if a later attempt fails as well.
      options.logger?.info(
        { host, port, reason },
        `${titleOf(preferred)} failed, connected over ${titleOf(other)}`,
      );
    }
    return quicker;
  }
  return first.connection;
}

interface Attempt {
  readonly connection: Promise<Connection>;
  /** Resolves when the attempt has ended, with its error if it failed. Never rejects. */
  readonly settled: Promise<TransportError | 'connected'>;
  /** Ends the attempt, or closes its connection. */
  readonly abandon: () => void;
}

function attempt(driver: Driver, options: DriverConnectOptions): Attempt {
  const stop = new AbortController();
  const signal = options.signal === undefined ? stop.signal : AbortSignal.any([options.signal, stop.signal]);
  const connection = driver.connect({ ...options, signal });
  const settled = connection.then(
    () => 'connected' as const,
    (error: unknown) =>
      error instanceof TransportError
        ? error
        : new TransportError('unreachable', messageOf(error), { cause: error }),
  );
  return {
    connection,
    settled,
    abandon: () => {
      stop.abort();
      connection.then((unused) => unused.close()).catch(() => undefined);
    },
  };
}

function driverOf(via: string): Driver {
  return via === http3Driver.name ? http3Driver : tlsDriver;
}

function titleOf(driver: Driver): string {
  return driver === http3Driver ? 'HTTP/3' : 'TCP';
}

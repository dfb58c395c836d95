import { type Clock, systemClock } from '../../../base/time/clock.ts';
import { connectAny } from '../../connect_any.ts';
import type { Driver } from '../../driver.ts';
import { connect } from './dialer.ts';
import { loadLibrary } from './library.ts';
import type { Library } from './library_types.ts';
import { listen } from './listener.ts';

/**
 * Returns the WebTransport driver: HTTP/3 if both sides have an engine for it, otherwise HTTP/2.
 * `transport/PROTOCOL.md` explains how it authenticates servers.
 */
export async function loadWebTransportDriver(
  ports: { readonly library?: Library; readonly clock?: Clock } = {},
): Promise<Driver> {
  const { library = await loadLibrary(), clock = systemClock } = ports;
  const over = (only?: 'http2' | 'http3'): Driver => ({
    name: 'webtransport',
    listen: (options, accept) => listen({ ...options, library, clock }, accept),
    connect: (options) => connectAny(options, (one) => connect({ ...one, library, only })),
  });
  if (library.http3Problem !== undefined) return over();
  return {
    ...over(),
    better: (via) => (via === 'webtransport/http2' ? over('http3') : undefined),
    other: (via) => (via === 'webtransport/http3' ? over('http2') : undefined),
  };
}

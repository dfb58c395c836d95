import type { Driver } from '../driver.ts';
import { autoDriver } from './auto.ts';
import { http2Driver, tlsDriver } from './http2.ts';
import { http3Driver } from './http3.ts';

/** Drivers that can be selected by name. `pipe` cannot, because it needs the network object that both sides share. */
export type DriverName = 'auto' | 'http3' | 'http2' | 'tls' | 'webtransport';

/** Loads the driver and its library at the first use, so that processes with another driver don't pay for them. */
function lazyWebTransport(): Driver {
  let loaded: Driver | undefined;
  const load = async (): Promise<Driver> => {
    const { loadWebTransportDriver } = await import('./webtransport/driver.ts');
    return (loaded ??= await loadWebTransportDriver());
  };
  return {
    name: 'webtransport',
    listen: async (options, accept) => (await load()).listen(options, accept),
    connect: async (options) => (await load()).connect(options),
    better: (via) => loaded?.better?.(via),
    other: (via) => loaded?.other?.(via),
  };
}

const byName: Readonly<Record<DriverName, Driver>> = {
  auto: autoDriver,
  http3: http3Driver,
  http2: http2Driver,
  tls: tlsDriver,
  webtransport: lazyWebTransport(),
};

export function selectDriver(driver: DriverName | Driver): Driver {
  return typeof driver === 'string' ? byName[driver] : driver;
}

import { transportContract } from '../../tests/contract/transport.ts';
import { loadWebTransportDriver } from './webtransport/driver.ts';
import { loadLibrary } from './webtransport/library.ts';

const library = await loadLibrary();

// Neither changes its version of HTTP, so that the contract holds for each.
const overHttp3 = (await loadWebTransportDriver()).better!('webtransport/http2')!;
const overHttp2 = await loadWebTransportDriver({ library: { ...library, http3Problem: 'turned off' } });

transportContract('webtransport over HTTP/3', { driver: () => overHttp3, secure: true });
transportContract('webtransport over HTTP/2', { driver: () => overHttp2, secure: true });

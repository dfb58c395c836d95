/** The request by which a client learns the hash to pin, on a connection that it has verified by the cluster's CA. */
import { Buffer } from 'node:buffer';
import type { ClientHttp2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { abortable } from '../../../base/async/waiting.ts';
import type { DriverConnectOptions } from '../../driver.ts';
import { TransportError } from '../../errors.ts';
import { openHttp2Session } from '../http2.ts';

/** URL path of the offer (GET) and of sessions (CONNECT). */
export const webTransportPath = '/s3d/webtransport/1';
const hashHeader = 's3d-certificate-sha256';
const http3Header = 's3d-http3';

/** What a listener publishes about its WebTransport endpoint. */
export interface Offer {
  /** SHA-256 hash of the certificate to pin. */
  readonly hash: Buffer;
  /** Whether the listener accepts HTTP/3 too. */
  readonly http3: boolean;
}

/** Answers a request for the offer. */
export function sendOffer(stream: ServerHttp2Stream, { hash, http3 }: Offer): void {
  stream.respond(
    { ':status': 200, [hashHeader]: hash.toString('hex'), [http3Header]: String(http3) },
    { endStream: true },
  );
}

/**
 * Asks a server for its offer, until the signal aborts. Returns undefined if the server runs another driver.
 * @throws TransportError `refused` if its certificate or its answer is not valid
 */
export async function fetchOffer(options: DriverConnectOptions): Promise<Offer | undefined> {
  const session = await openHttp2Session(options);
  try {
    const headers = await abortable(options.signal, () => request(session));
    const status = Number(headers[':status']);
    if (status === 404) return undefined;
    const hash = String(headers[hashHeader]);
    if (status !== 200 || !/^[\da-f]{64}$/.test(hash)) {
      throw new TransportError(
        'refused',
        `WebTransport: the server sent no valid certificate hash (status ${status})`,
      );
    }
    return { hash: Buffer.from(hash, 'hex'), http3: headers[http3Header] === 'true' };
  } finally {
    session.destroy();
  }
}

function request(session: ClientHttp2Session): Promise<IncomingHttpHeaders> {
  return new Promise((resolve, reject) => {
    session
      .request({ ':path': webTransportPath })
      .on('response', resolve)
      .on('error', reject)
      .on('close', () => reject(new Error('the request for the certificate hash got no answer')));
  });
}

/**
 * HTTP/3 by `rwebtransport`, whose package has its binaries, in the shape of the other library's classes. It uses two private
 * members, so check this file when the package's version changes.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import type * as Engine from 'rwebtransport';
import { makePrivateFolder } from '../private_temp.ts';
import type {
  Http3Classes,
  Http3ClientOptions,
  Http3ServerOptions,
  LibrarySession,
} from './library_types.ts';

interface ServerEvent {
  readonly type: string;
  readonly message?: string;
}

/** @throws Error if the package is missing, or its binary doesn't load */
export async function loadRwebtransport(): Promise<Http3Classes> {
  // Without a binary, the package would start a compiler.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch))
    throw new Error('it needs Linux on x64 or arm64');
  const engine = await import('rwebtransport');
  // This loads the binary. The address is invalid, so nothing is dialed.
  new engine.WebTransport('https://').close();
  return { Http3Client: clientClass(engine), Http3Server: serverClass(engine) };
}

function clientClass({ WebTransport }: typeof Engine): Http3Classes['Http3Client'] {
  return class extends WebTransport {
    constructor(url: string, options: Http3ClientOptions) {
      super(url, { serverCertificateHashes: options.serverCertificateHashes });
      const timer = setTimeout(() => this.close(), options.quicConnectTimeout).unref();
      void Promise.allSettled([this.ready]).then(() => clearTimeout(timer));
    }

    /** The usual way waits up to 30 seconds for the peer, and the session's thread keeps the process alive meanwhile. */
    override close(): void {
      this.core.shutdown();
    }
  };
}

function serverClass({ WebTransportServer }: typeof Engine): Http3Classes['Http3Server'] {
  return class extends WebTransportServer {
    constructor({ host, port, cert, privKey }: Http3ServerOptions) {
      // The package reads both from files, on its own thread.
      const folder = makePrivateFolder();
      const remove = (): void => rmSync(folder, { recursive: true, force: true });
      const paths = { cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') };
      try {
        writeFileSync(paths.cert, cert);
        writeFileSync(paths.key, privKey);
        super({ host: isIPv6(host) ? `[${host}]` : host, port, ...paths });
      } catch (error) {
        remove();
        throw error;
      }
      this.ready.then(remove, remove);
      const handle = (this['onEvent'] as (event: object) => void).bind(this);
      this['onEvent'] = (event: ServerEvent) => handle(withoutFailure(event));
    }

    startServer(): void {
      // The constructor has started it.
    }

    stopServer(): void {
      this.close();
    }

    address(): { readonly port: number } {
      return { port: this.port };
    }

    async *sessionStream(path: string): AsyncGenerator<LibrarySession, void> {
      for await (const session of this.incomingSessions) {
        if (session.path === path) yield Object.assign(session, { peerAddress: session.remoteAddress });
        else session.close();
      }
      await this.closed;
    }
  };
}

/** The failure of a server's session, such as a timeout, would be an unhandled rejection, which ends the process. */
function withoutFailure(event: ServerEvent): object {
  if (event.type !== 'error') return event;
  return { ...event, type: 'closed', code: 0, reason: Buffer.from(event.message ?? '') };
}

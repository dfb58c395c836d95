import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

/** `down` resets connections, `stalled` accepts them and stays silent, and `one-way` loses the answers. */
type LinkState = 'up' | 'down' | 'stalled' | 'one-way';

/** A TCP proxy in front of a store on this machine. */
export class Link implements AsyncDisposable {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  readonly #answers = new Set<Socket>();
  readonly #target: URL;
  #state: LinkState = 'up';

  private constructor(target: URL) {
    this.#target = target;
  }

  static async open(targetUrl: string): Promise<Link> {
    const link = new Link(new URL(targetUrl));
    await once(link.#server.listen(0, '127.0.0.1'), 'listening');
    return link;
  }

  get url(): string {
    return `${this.#target.protocol}//127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  set(state: LinkState): void {
    this.#state = state;
    // Open connections must survive this, because a new one couldn't finish its TLS handshake.
    if (state === 'one-way') for (const socket of this.#answers) socket.unpipe().resume();
    else for (const socket of this.#sockets) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.set('down');
    await this.#server[Symbol.asyncDispose]();
  }

  #accept(client: Socket): void {
    this.#track(client);
    if (this.#state === 'down') client.resetAndDestroy();
    if (this.#state !== 'up') return;
    const store = connect({ host: '127.0.0.1', port: Number(this.#target.port), noDelay: true });
    this.#track(store);
    this.#answers.add(store);
    client.on('close', () => store.destroy());
    store.on('error', () => client.destroy());
    client.pipe(store).pipe(client);
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#sockets.delete(socket);
      this.#answers.delete(socket);
    });
  }
}

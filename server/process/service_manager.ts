import { native } from '../../base/runtime/native.ts';

const extendEveryMs = 10_000;
/** Longer than a whole stop. */
const extension = `EXTEND_TIMEOUT_USEC=${60 * 1_000_000}`;
/** The first start on MinIO's disks reads all their metadata. After this time, the unit's own timeout applies. */
const maxStartMs = 24 * 3_600_000;

/**
 * Tells systemd the state of a unit with `Type=notify`, as sd_notify(3) describes it. By default, systemd believes only the
 * main process, so no other program can send these messages.
 */
export class ServiceManager {
  readonly #socket: string;
  readonly #say: (line: string) => void;
  #timer: NodeJS.Timeout | undefined;

  private constructor(socket: string, say: (line: string) => void) {
    this.#socket = socket;
    this.#say = say;
  }

  /** Asks for more time until the process is ready. */
  static starting(say: (line: string) => void): ServiceManager {
    const manager = new ServiceManager(process.env['NOTIFY_SOCKET'] ?? '', say);
    // Programs that s3d starts must not speak for it.
    delete process.env['NOTIFY_SOCKET'];
    if (manager.#send(extension))
      manager.#timer = setInterval(
        () => performance.now() < maxStartMs && manager.#send(extension),
        extendEveryMs,
      ).unref();
    return manager;
  }

  ready(url: string): void {
    clearInterval(this.#timer);
    if (this.#socket === '' || this.#send(`READY=1\nSTATUS=serving ${url}`)) return;
    const reason =
      native === undefined
        ? 'that needs Node.js 26 and glibc, without S3D_NATIVE=off'
        : `${this.#socket} takes no message`;
    this.#say(`warning: systemd can't be told that s3d is ready, because ${reason}; give the unit Type=exec`);
  }

  stopping(): void {
    clearInterval(this.#timer);
    this.#send(`STOPPING=1\nSTATUS=stopping\n${extension}`);
  }

  #send(message: string): boolean {
    // An @ stands for the zero with which the name of an abstract socket begins.
    return (
      /^[/@]/.test(this.#socket) &&
      native?.sendDatagram(this.#socket.replace(/^@/, '\0'), Buffer.from(message)) === true
    );
  }
}

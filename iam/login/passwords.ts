import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { ClientCounts } from '../../base/http/client_counts.ts';
import { clientNetwork } from '../../base/http/client_network.ts';
import { UserRefusedError } from '../store/user_refusals.ts';

/** Lengths of a new password, in characters. The upper limit is AWS's. */
export const passwordLength = { min: 8, max: 128 } as const;
/** Calls that may wait for their turn. With the default cost, the last of them waits some seconds. */
const maxWaiting = 32;
/** Checks that one client may have in the queue. The throttle counts a wrong password only after its check. */
const maxOfClient = 8;
const saltBytes = 16;
const hashBytes = 32;
/** The PHC string format. It names the function and its cost, so that a later version can change both. */
const hashText = /^\$scrypt\$ln=(\d{1,2}),r=8,p=(\d)\$([\w+/]{22})\$([\w+/]{43})$/;

/** Parameters of scrypt (RFC 7914): the binary logarithm of N, and p. */
interface Cost {
  readonly ln: number;
  readonly p: number;
}

/** One of the settings that OWASP recommends. It takes 32 MiB. */
const defaultCost: Cost = { ln: 15, p: 3 };

/**
 * Hashes and verifies passwords. It computes one hash at a time on libuv's thread pool, so that a flood of logins leaves
 * the other threads to the disks. Both methods throw UserRefusedError Busy if too many calls wait.
 */
export class Passwords {
  readonly #cost: Cost;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  readonly #ofClients = new ClientCounts();

  /** @param cost of new hashes; only tests lower it. */
  constructor(cost = defaultCost) {
    this.#cost = cost;
  }

  /**
   * Returns the text to store for a new password. It differs at each call.
   * @throws UserRefusedError InvalidArgument if the password is too short or too long
   */
  async hash(password: string): Promise<string> {
    const { min, max } = passwordLength;
    if (password.length < min || password.length > max) {
      throw new UserRefusedError('InvalidArgument', `a password must have ${min} to ${max} characters`);
    }
    const salt = randomBytes(saltBytes);
    const hash = await this.#derive(password, { ...this.#cost, salt });
    return `$scrypt$ln=${this.#cost.ln},r=8,p=${this.#cost.p}$${unpadded(salt)}$${unpadded(hash)}`;
  }

  /**
   * Returns whether the password has this hash. Without a hash, or with one of an unknown format, it does the same work and
   * returns false, so that the time of the answer doesn't tell which users exist.
   * @param address of the client who has sent the password
   */
  async verify(password: string, stored: string | undefined, address?: string): Promise<boolean> {
    if (address === undefined) return this.#matches(password, stored);
    const client = clientNetwork(address);
    if (this.#ofClients.of(client) >= maxOfClient) throw busy();
    return this.#matches(password, stored).finally(this.#ofClients.add(client));
  }

  async #matches(password: string, stored: string | undefined): Promise<boolean> {
    if (password.length > passwordLength.max) return false;
    const [, ln, p, salt, hash] = hashText.exec(stored ?? '') ?? [];
    if (salt === undefined || hash === undefined) {
      await this.#derive(password, { ...this.#cost, salt: Buffer.alloc(saltBytes) });
      return false;
    }
    const parameters = { ln: Number(ln), p: Number(p), salt: Buffer.from(salt, 'base64') };
    return timingSafeEqual(await this.#derive(password, parameters), Buffer.from(hash, 'base64'));
  }

  async #derive(password: string, { ln, p, salt }: Cost & { readonly salt: Buffer }): Promise<Buffer> {
    if (this.#waiting > maxWaiting) throw busy();
    this.#waiting += 1;
    const options = { N: 2 ** ln, r: 8, p, maxmem: 256 * 1024 ** 2 };
    const derived = this.#last.then(
      () =>
        new Promise<Buffer>((resolve, reject) => {
          // Keyboards differ in how they compose accented letters.
          scrypt(password.normalize('NFKC'), salt, hashBytes, options, (error, hash) => {
            if (error === null) resolve(hash);
            else reject(error);
          });
        }),
    );
    this.#last = Promise.allSettled([derived]);
    try {
      return await derived;
    } finally {
      this.#waiting -= 1;
    }
  }
}

/** Returns whether two texts count as one password. */
export function isSamePassword(a: string, b: string): boolean {
  return a.normalize('NFKC') === b.normalize('NFKC');
}

function busy(): UserRefusedError {
  return new UserRefusedError('Busy', 'too many passwords are being checked; try again');
}

function unpadded(bytes: Buffer): string {
  return bytes.toString('base64').replaceAll('=', '');
}

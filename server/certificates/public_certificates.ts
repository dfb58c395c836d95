import type { SecureContext } from 'node:tls';
import type { Logger } from '../../base/logger.ts';
import type { CertificateFiles } from '../config/network.ts';
import { CertificateError } from './errors.ts';
import type { ValidityPeriod } from './expiry.ts';
import {
  chooseByName,
  loadPublicCertificate,
  type CertificateCopy,
  type PublicCertificate,
} from './public_certificate.ts';
import { watchPaths } from './watch_paths.ts';

/** Time from a change to the reading of the files, in which the other file of a pair usually follows. */
const settleMs = 250;
/** A new certificate may begin this much later than now, because its issuer's clock may be ahead. */
const clockSkewMs = 5 * 60_000;

interface Options {
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly clock: () => number;
  /** Called for each certificate that comes into use. */
  readonly onUse: (period: ValidityPeriod) => void;
  /** Called with all certificates in use, after each reading of the files. */
  readonly onRead?: (certificates: readonly CertificateCopy[]) => void;
}

interface Pair {
  readonly files: CertificateFiles;
  current: PublicCertificate;
}

/** The certificates of `[tls]`. Each is replaced when its files change, unless the new ones can't be used. */
export class PublicCertificates {
  readonly #pairs: readonly Pair[];
  readonly #options: Options;
  #stopWatching: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** The last reading. Readings take turns, so that a slow one can't put an old certificate back. */
  #reading: Promise<void> = Promise.resolve();
  #isClosed = false;

  private constructor(pairs: readonly Pair[], options: Options) {
    this.#pairs = pairs;
    this.#options = options;
  }

  /**
   * Reads the files and watches them. An expired certificate is accepted here and warned of, because it must not keep
   * the shard nodes and databases of the process from starting.
   * @throws CertificateError
   */
  static async open(files: readonly CertificateFiles[], options: Options): Promise<PublicCertificates> {
    const pairs: Pair[] = [];
    for (const pair of files) pairs.push({ files: pair, current: await loadPublicCertificate(pair) });
    for (const { current } of pairs) options.onUse(current.period);
    const certificates = new PublicCertificates(pairs, options);
    // This starts the watch, and finds what has changed before it.
    await certificates.reload();
    return certificates;
  }

  /** Returns the certificate for a server name, or undefined if none covers it. */
  contextFor(serverName: string): SecureContext | undefined {
    const certificates = this.#pairs.map(({ current }) => current);
    return chooseByName(certificates, serverName)?.context;
  }

  /** Reads all files again. A pair that can't be used is logged, and doesn't hold up the others. */
  reload(): Promise<void> {
    this.#reading = this.#reading.then(async () => {
      if (this.#isClosed) return;
      this.#watch();
      for (const pair of this.#pairs) await this.#replace(pair);
      this.#options.onRead?.(this.#pairs.map(({ current: { pem, key, names } }) => ({ pem, key, names })));
    });
    return this.#reading;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#stopWatching?.();
    await this.#reading;
  }

  #watch(): void {
    this.#stopWatching?.();
    const paths = this.#pairs.flatMap(({ files }) => [files.cert, files.key]);
    this.#stopWatching = watchPaths(paths, {
      onChange: () => {
        this.#timer ??= setTimeout(() => {
          this.#timer = undefined;
          void this.reload();
        }, settleMs);
      },
      onError: (directory, error) =>
        this.#options.logger.warn(
          { directory, err: error },
          "certificates in this directory can't be watched; send SIGHUP after each renewal",
        ),
    });
  }

  async #replace(pair: Pair): Promise<void> {
    const { logger, clock, onUse } = this.#options;
    const file = pair.files.cert;
    try {
      const next = await loadPublicCertificate(pair.files);
      if (next.pem === pair.current.pem) return;
      requireCurrent(next.period, clock());
      pair.current = next;
      onUse(next.period);
      const expires = new Date(next.period.expiresAtMs).toISOString();
      logger.info({ file, names: next.names, expires }, 'a new certificate for clients is in use');
    } catch (error) {
      logger.error({ part: 'tls', file, err: error }, 'could not be reloaded; the old one stays in use');
    }
  }
}

function requireCurrent({ file, startsAtMs, expiresAtMs }: ValidityPeriod, nowMs: number): void {
  if (nowMs >= expiresAtMs) {
    throw new CertificateError('expired', file, `expired at ${new Date(expiresAtMs).toISOString()}`);
  }
  if (nowMs + clockSkewMs < startsAtMs) {
    const start = new Date(startsAtMs).toISOString();
    throw new CertificateError('not-yet-valid', file, `is valid only from ${start}; send SIGHUP then`);
  }
}

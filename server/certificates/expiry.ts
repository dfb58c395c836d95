import { Gauge, type Registry } from 'prom-client';
import type { Logger } from '../../base/logger.ts';
import { dayMs } from './authority.ts';

/** Validity of a certificate that this process uses. */
export interface ValidityPeriod {
  readonly file: string;
  /** Start and end in milliseconds since 1970. */
  readonly startsAtMs: number;
  readonly expiresAtMs: number;
  /** What to do before the end, if s3d doesn't renew this certificate. */
  readonly advice?: string;
}

/** Returns the certificates that this process uses now, with those that SIGHUP has read. */
export type UsedCertificates = () => readonly ValidityPeriod[];

/** Time before the end of a certificate from which it is renewed, and from which operators are warned. */
export const renewBeforeMs = 60 * dayMs;
const ownAdvice = "renew it (see 's3d certs -h') and send SIGHUP to this process";
const checkEveryMs = dayMs / 2;

/**
 * Returns a warning for each certificate that ends within 60 days. Certificates of other issuers may be valid for only
 * 90 days and are renewed later; for these, the last quarter of the validity counts.
 */
export function expiryWarnings(certificates: readonly ValidityPeriod[], nowMs: number): string[] {
  return certificates.flatMap(({ file, startsAtMs, expiresAtMs, advice = ownAdvice }) => {
    const leftMs = expiresAtMs - nowMs;
    if (leftMs >= Math.min(renewBeforeMs, (expiresAtMs - startsAtMs) / 4)) return [];
    const date = new Date(expiresAtMs).toISOString().slice(0, 10);
    const days = Math.floor(leftMs / dayMs);
    const state = leftMs < 0 ? `expired on ${date}` : `expires on ${date}, in ${days} days`;
    return [`the certificate ${file} ${state}; ${advice}`];
  });
}

/**
 * Logs the warnings now and twice a day.
 * @returns a function that stops this
 */
export function watchExpiry(
  used: UsedCertificates,
  options: { readonly logger: Logger; readonly clock: () => number },
): () => void {
  const check = (): void => {
    for (const warning of expiryWarnings(used(), options.clock())) options.logger.warn({}, warning);
  };
  check();
  const timer = setInterval(check, checkEveryMs);
  timer.unref();
  return () => clearInterval(timer);
}

/** Registers the metric with the end of each certificate. */
export function expiryMetric(registry: Registry, used: UsedCertificates): void {
  new Gauge({
    name: 's3d_certificate_expiry_timestamp_seconds',
    help: 'End of the validity of each certificate that this process uses, as Unix time',
    labelNames: ['file'],
    registers: [registry],
    collect() {
      this.reset();
      for (const { file, expiresAtMs } of used()) this.set({ file }, expiresAtMs / 1000);
    },
  });
}

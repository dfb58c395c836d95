import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { expiryMetric, expiryWarnings, type ValidityPeriod } from './expiry.ts';

const dayMs = 24 * 60 * 60 * 1000;
const periodOf = (file: string, days: number): ValidityPeriod => ({
  file,
  startsAtMs: 0,
  expiresAtMs: days * dayMs,
});
const ours = periodOf('host.pem', 730);

test('warnings begin 60 days before the end, or with the last quarter of a short validity', () => {
  expect(expiryWarnings([ours], 670 * dayMs)).toEqual([]);
  expect(expiryWarnings([ours], 670 * dayMs + 1)).toEqual([
    expect.stringContaining('host.pem expires on 1972-01-01, in 59 days; renew it'),
  ]);
  expect(expiryWarnings([ours], 731 * dayMs)).toEqual([expect.stringContaining('expired on 1972-01-01')]);
  const short = periodOf('other.pem', 90);
  expect(expiryWarnings([short], 60 * dayMs)).toEqual([]);
  expect(expiryWarnings([short], 70 * dayMs)).toHaveLength(1);
});

test('the metric follows the certificates that are in use', async () => {
  const registry = new Registry();
  let used = [ours];
  expiryMetric(registry, () => used);
  expect(await registry.metrics()).toContain(
    `s3d_certificate_expiry_timestamp_seconds{file="host.pem"} ${730 * 86_400}`,
  );
  used = [periodOf('new.pem', 1)];
  expect(await registry.metrics()).not.toContain('host.pem');
});

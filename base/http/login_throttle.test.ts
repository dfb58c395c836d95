import { expect, test } from 'vitest';
import { LoginThrottle } from './login_throttle.ts';

const login = { address: '192.0.2.1', accessKeyId: 'AKADMIN' };

function throttleAt(): { throttle: LoginThrottle; pass: (ms: number) => void } {
  let nowMs = 0;
  return { throttle: new LoginThrottle(() => nowMs), pass: (ms) => void (nowMs += ms) };
}

function fail(throttle: LoginThrottle, times: number, of = login): void {
  for (let i = 0; i < times; i++) throttle.failed(of);
}

test('the wait doubles with each wrong secret, up to a minute, and ends', () => {
  const { throttle, pass } = throttleAt();
  fail(throttle, 4);
  expect(throttle.waitMs(login)).toBe(0);
  const waits = Array.from({ length: 8 }, () => {
    throttle.failed(login);
    return throttle.waitMs(login);
  });
  expect(waits).toEqual([1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000]);
  pass(59_999);
  expect(throttle.waitMs(login)).toBe(1);
  pass(1);
  expect(throttle.waitMs(login)).toBe(0);
  pass(15 * 60_000);
  throttle.failed(login);
  expect(throttle.waitMs(login)).toBe(0);
});

test('other keys from the same address, and the same key from other addresses, wait too', () => {
  const { throttle } = throttleAt();
  fail(throttle, 5);
  expect(throttle.waitMs({ ...login, accessKeyId: 'OTHER' })).toBe(1000);
  expect(throttle.waitMs({ ...login, address: '192.0.2.2' })).toBe(1000);
  expect(throttle.waitMs({ address: '192.0.2.2', accessKeyId: 'OTHER' })).toBe(0);
});

test('wrong secrets of others do not lock out a known address or the own host', () => {
  const { throttle } = throttleAt();
  throttle.succeeded(login);
  fail(throttle, 9, { ...login, address: '198.51.100.7' });
  expect(throttle.waitMs(login)).toBe(0);
  expect(throttle.waitMs({ ...login, address: '::ffff:127.0.0.1' })).toBe(0);
  expect(throttle.waitMs({ ...login, address: '192.0.2.9' })).toBeGreaterThan(0);
  fail(throttle, 5);
  expect(throttle.waitMs(login)).toBe(1000);
});

test('all IPv6 addresses of a /64 count as one', () => {
  const { throttle } = throttleAt();
  for (let i = 0; i < 5; i++) throttle.failed({ address: `2001:db8::${i}:1`, accessKeyId: `K${i}` });
  expect(throttle.waitMs({ address: '2001:db8:0:0:ffff::1', accessKeyId: 'K' })).toBe(1000);
  expect(throttle.waitMs({ address: '2001:db8:0:1::1', accessKeyId: 'K' })).toBe(0);
});

test('the tables are limited', () => {
  const { throttle } = throttleAt();
  fail(throttle, 5);
  for (let i = 0; i < 10_001; i++) throttle.failed({ address: '127.0.0.1', accessKeyId: `K${i}` });
  expect(throttle.waitMs(login)).toBe(1000);
  for (let i = 0; i < 10_001; i++) throttle.failed({ address: `host-${i}`, accessKeyId: 'K' });
  expect(throttle.waitMs(login)).toBe(0);
});

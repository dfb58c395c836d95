import { expect, test } from 'vitest';
import { checkReach, isPublicAddress } from './bounded_fetch.ts';

test('tells public addresses from all others', () => {
  const ipv4 = ['0.0.0.0', '10.1.2.3', '100.64.0.1', '127.0.0.2', '169.254.0.1', '172.31.0.1', '192.168.0.1'];
  const ipv6 = ['::', '::1', '::ffff:a01:203', '64:ff9b::a01:203', '2002:a01:203::', 'fd00::1', 'fe80::1'];
  expect([...ipv4, ...ipv6].filter(isPublicAddress)).toEqual([]);
  expect(['172.32.0.1', '203.0.113.1', '2001:db8::1'].every(isPublicAddress)).toBe(true);
});

test('allows plain HTTP only on loopback, or where the config does', () => {
  const check = (url: string, reach: 'public' | 'secure' | 'any') => () => checkReach(new URL(url), reach);
  expect(check('http://login.example.com', 'public')).toThrow('not HTTPS');
  expect(check('http://login.example.com', 'secure')).toThrow('not HTTPS');
  expect(check('file:///keys', 'any')).toThrow('not HTTPS');
  expect(check('http://[::1]:8080', 'secure')).not.toThrow();
  expect(check('http://login.example.com', 'any')).not.toThrow();
});

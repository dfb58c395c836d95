import { execFileSync, spawn } from 'node:child_process';
import { createServer } from 'node:http';
import { expect, test } from 'vitest';

test('a unit test can start no process and open no socket', () => {
  const advice = 'NAME.integration.test.ts';
  expect(() => spawn('true')).toThrow(advice);
  expect(() => execFileSync('true')).toThrow(advice);
  expect(() => createServer().listen(0, '127.0.0.1')).toThrow(advice);
});

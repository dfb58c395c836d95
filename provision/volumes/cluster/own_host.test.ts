import { expect, test } from 'vitest';
import { findOwnHost } from './own_host.ts';

const hosts = ['a', 'b', 'c'].map((host) => ({ host, port: 9000, disks: ['/d'] }));

function find(names: Record<string, string>, options: Partial<Parameters<typeof findOwnHost>[1]> = {}) {
  return findOwnHost(hosts, {
    address: { host: '0.0.0.0', port: 9000 },
    resolve: async (name) => [names[name] ?? []].flat(),
    limitMs: 0,
    say: () => undefined,
    ...options,
  });
}

test('needs only its own name, and listens on all addresses if that is loopback', async () => {
  expect(await find({ a: '198.51.100.1', b: '127.0.1.1' })).toMatchObject({ host: 'b', bind: '0.0.0.0' });
});

test('waits for its name, and says so', async () => {
  const names: Record<string, string> = { a: '198.51.100.1' };
  const said: string[] = [];
  const say = (line: string): void => {
    said.push(line);
    names['c'] = '127.0.0.1';
  };
  await expect(find(names)).rejects.toMatchObject({ kind: 'unavailable' });
  expect(await find(names, { say, limitMs: 60_000 })).toMatchObject({ host: 'c' });
  expect(said).toEqual([expect.stringContaining('a is 198.51.100.1, b has no address, c has no address')]);
});

test('--address chooses among names of one machine', async () => {
  const names = { a: '127.0.0.1', b: '127.0.0.2' };
  await expect(find(names)).rejects.toThrow('both a and b are this machine');
  for (const host of ['b', '127.0.0.2'])
    expect(await find(names, { address: { host, port: 9000 } })).toMatchObject({
      host: 'b',
      bind: '127.0.0.2',
    });
  await expect(find(names, { address: { host: 'b', port: 9001 } })).rejects.toThrow(
    'no URL has the port 9001',
  );
});

import { expect, test } from 'vitest';
import { announcedAddress } from './db_address.ts';

const at = (host: string, more = {}) => ({ id: 4, host, port: 1, raftPort: 2, ...more });

test.each([
  [
    'a moved replica follows its own host',
    at('old', { certifiedAs: 0 }),
    at('new', { certifiedAs: 0 }),
    'new',
  ],
  ['a replica on 127.0.0.1 takes the name of its machine', at('127.0.0.1'), at('new'), 'new'],
  ['an old config does not undo an announcement', at('new'), at('old'), 'new'],
  ['nor does an old disks file', at('new'), at('old', { certifiedAs: 0 }), 'new'],
])('%s', (_, announced, configured, host) => {
  expect(announcedAddress(announced, [configured]).host).toBe(host);
});

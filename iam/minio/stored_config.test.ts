import { expect, test } from 'vitest';
import { lostProtections } from './stored_config.ts';

function linesFor(text: string): Promise<string[]> {
  return lostProtections({ read: async () => Buffer.from(text) });
}

function target(settings: Record<string, string>): unknown {
  return Object.entries(settings).map(([key, value]) => ({ key, value }));
}

test('names the protections that are on, without their values', async () => {
  const lines = await linesFor(
    JSON.stringify({
      cache: { _: null },
      identity_openid: { _: target({ config_url: '' }), work: target({ enable: '', config_url: 'hidden' }) },
      identity_ldap: { _: target({ enable: 'off', server_addr: 'hidden' }) },
      api: { _: target({ root_access: 'off' }) },
    }),
  );
  expect(lines).toEqual([expect.stringContaining('identity_openid'), expect.stringContaining('root_access')]);
  expect(lines.join()).not.toContain('hidden');
});

test("doesn't take a config that it can't read for one without protections", async () => {
  expect(await linesFor('?')).toEqual([expect.stringContaining('check by hand')]);
});

import { expect, test } from 'vitest';
import { rightsOfExternal } from '../credentials/rights.ts';
import { memoryDirectory } from '../testing/memory_directory.ts';
import { storeContext } from './login_contexts.ts';
import { unknownPerson } from './people.ts';

test('a stored context outlasts its sessions, is then swept, and without it everything is denied', async () => {
  const { state, directory } = memoryDirectory();
  const groups = Array.from({ length: 200 }, (_, at) => `team-${100 + at}`);
  const whole = {
    ...unknownPerson,
    policies: ['AmazonS3FullAccess'],
    context: { 'jwt:groups': groups, 'jwt:sub': ['ann'] },
  };
  const storeOn = (day: number) => storeContext(whole, { state, nowMs: Date.UTC(2030, 0, day) });
  const identity = await storeOn(1);
  expect(identity.context).toEqual({ 'jwt:sub': ['ann'] });
  await storeOn(3);
  expect(await directory.wholeIdentity(identity)).toEqual(whole);
  await storeOn(4);
  const { policies } = await rightsOfExternal(directory, { accountId: '1', identity });
  expect(policies?.map(({ rights }) => rights)).toEqual([expect.stringContaining('"Deny","Action":"*"')]);
});

import { expect, it } from 'vitest';
import { PublicConfig } from './public_config.ts';

it('withholds the text of keys that it does not know', () => {
  const { shown } = new PublicConfig({
    region: 'eu',
    later: { key: 'abc', list: [{ host: 'def' }], size: 3, on: true },
  });
  expect(shown).toEqual({
    region: 'eu',
    later: { key: '[withheld]', list: [{ host: '[withheld]' }], size: 3, on: true },
  });
});

it.each([
  ['postgres://s3d:hunter22@db:5432/s3d', 'postgres://db:5432/[withheld]'],
  ['postgres://db/s3d?password=hunter22', 'postgres://db/[withheld]'],
  ['postgres://s3d:hunter%32%32@db/s3d', 'postgres://db/[withheld]'],
  ['postgres://s3d:hunter22@db1:5432,db2:5432/s3d', '[withheld]'],
  ['postgres://s3d:1234/hunter22@db/s3d', '[withheld]'],
  ['postgres://hunter22#@db/s3d', '[withheld]'],
  ["host=db password='hunter22'", '[withheld]'],
])('shows %s as %s, and finds its password in other text', (url, expected) => {
  const config = new PublicConfig({ metadata: { url } });
  expect(config.shown).toEqual({ metadata: { url: expected } });
  expect(config.scrub(`postgres refused hunter22 of ${url}`)).not.toContain('hunter');
});

import { expect, it } from 'vitest';
import { metadataAdvice } from './metadata_advice.ts';

const kindOf = async (path: string) => ({ h: true, s: false })[path.charAt(1)];
const advice = (metadata: string[], others: string[]) =>
  metadataAdvice({ metadata, others, remedy: 'move it' }, kindOf);

it('names the hard disks with metadata, and the SSDs that have none', async () => {
  expect(await advice(['/h1', '/s1', '/h2'], ['/h1', '/s1', '/h3', '/s2', '/unknown'])).toBe(
    'the metadata is on hard disks (/h1, /h2), and small requests would be faster with it on the SSD of /s2; move it',
  );
  expect(await advice(['/h1'], ['/h2'])).toContain(
    'on a hard disk (/h1), and small requests would be faster with it on an SSD;',
  );
});

it('says nothing about SSDs, and about disks of unknown kind', async () => {
  expect(await advice(['/s1', '/unknown'], ['/h1', '/s2'])).toBeUndefined();
});

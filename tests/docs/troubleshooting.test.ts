import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

test('the messages that the troubleshooting page quotes are in the source', () => {
  const source = globSync('{auth,backend,base,cmd,control,provision,s3,s3db,server,shards,transport}/**/*.ts')
    .filter((file) => !file.endsWith('.test.ts'))
    .map((file) => readFileSync(file, 'utf8'))
    .join('\n');
  const quoted = readFileSync('docs/reference/errors.md', 'utf8').match(/(?<=^\| `)[^`]+(?=` \|)/gm) ?? [];
  expect(quoted.length).toBeGreaterThan(20);
  expect(quoted.filter((message) => !source.includes(message))).toEqual([]);
});

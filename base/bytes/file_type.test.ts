import { expect, test } from 'vitest';
import { typeOfName } from './file_type.ts';

test('typeOfName knows the type by the extension alone', () => {
  expect(typeOfName('docs/index.html')).toBe('text/html');
  expect(typeOfName('Photo.JPG')).toBe('image/jpeg');
  for (const name of ['html', 'docs.css/html', '.html', 'README', 'a.unknown-type', '']) {
    expect([name, typeOfName(name)]).toEqual([name, undefined]);
  }
});

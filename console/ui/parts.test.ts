import { expect, test } from 'vitest';
import { Alert } from './parts.tsx';

test('an alert gets a capital letter unless it begins with a quoted name', () => {
  expect(Alert({ message: 'no such bucket' })?.props).toMatchObject({ class: 'notice bad sentence' });
  expect(Alert({ message: "'kc' can't be reached" })?.props).toMatchObject({ class: 'notice bad' });
});

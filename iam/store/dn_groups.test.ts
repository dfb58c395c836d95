import { expect, test } from 'vitest';
import { groupOfDn, minioDn } from './dn_groups.ts';

test('all spellings of a DN have one group, which no other DN has', () => {
  const stored = String.raw`cn=M\c3\bcller\, Jo,dc=x`;
  expect(minioDn(String.raw`CN=Müller\2C Jo, DC=x`)).toBe(stored);
  expect(groupOfDn('user', String.raw`cn=müller\, jo,dc=X`)).toBe(groupOfDn('user', stored));
  expect(groupOfDn('group', String.raw`cn=a\,ou=b`)).not.toBe(groupOfDn('group', 'cn=a,ou=b'));
  expect(groupOfDn('group', 'cn=a b')).not.toBe(groupOfDn('group', 'cn=a-b'));
  expect(groupOfDn('group', 'cn=a,dc=x')).toBe('ldap-group+cn=a,dc=x+2b8d8da4785ba3644223fcdf755d1d96');
});

import type { AccountDirectory } from '../../auth/credentials.ts';
import {
  groupUris,
  isCannedAcl,
  maxGrants,
  permissions,
  type Acl,
  type CannedAcl,
  type Grant,
  type Grantee,
  type Group,
  type Permission,
} from './acl.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import type { RequestHeaders } from '../http/headers.ts';
import { readDocument } from '../xml/documents.ts';
import type { XmlElement } from '../xml/read.ts';

/**
 * The ACL that a request asks for: a list of grants, or a canned ACL, whose grants depend on the owners of object and
 * bucket.
 */
export type AskedAcl = { readonly canned: CannedAcl } | { readonly grants: Acl };

const grantHeaders: readonly (readonly [header: string, permission: Permission])[] = [
  ['x-amz-grant-read', 'READ'],
  ['x-amz-grant-write', 'WRITE'],
  ['x-amz-grant-read-acp', 'READ_ACP'],
  ['x-amz-grant-write-acp', 'WRITE_ACP'],
  ['x-amz-grant-full-control', 'FULL_CONTROL'],
];

/** Returns whether the headers name accounts or groups, which `headerAcl` looks up. */
export function namesGrantees(headers: RequestHeaders): boolean {
  return grantHeaders.some(([header]) => headers.has(header));
}

/**
 * Reads the ACL from `x-amz-acl` or the `x-amz-grant-*` headers. Returns undefined if there are none.
 * @throws S3Error InvalidArgument, InvalidRequest, UnresolvableGrantByEmailAddress
 */
export async function headerAcl(
  headers: RequestHeaders,
  accounts: AccountDirectory,
): Promise<AskedAcl | undefined> {
  const given = grantHeaders.filter(([header]) => headers.has(header));
  const canned = headers.get('x-amz-acl');
  if (canned !== undefined) {
    if (given.length > 0) {
      throw new S3Error('InvalidRequest', 'Specifying both Canned ACLs and Header Grants is not allowed');
    }
    return { canned: readCanned(canned) };
  }
  if (given.length === 0) return undefined;
  const asked = given.flatMap(([header, permission]) =>
    (headers.get(header) ?? '').split(',').map((text) => ({ header, permission, text: text.trim() })),
  );
  // Checked first, because each account is looked up in the database.
  if (asked.length > maxGrants) throw tooMany();
  const grants: Grant[] = [];
  for (const { header, permission, text } of asked) {
    grants.push({ grantee: await headerGrantee(text, { header, accounts }), permission });
  }
  return { grants };
}

/**
 * Parses the name of a canned ACL.
 * @throws S3Error InvalidArgument, NotImplemented
 */
function readCanned(name: string): CannedAcl {
  if (name === 'aws-exec-read') throw new S3Error('NotImplemented', '', { Header: 'x-amz-acl' });
  if (isCannedAcl(name)) return name;
  throw invalidArgument('x-amz-acl', name, '');
}

async function headerGrantee(
  text: string,
  from: { readonly header: string; readonly accounts: AccountDirectory },
): Promise<Grantee> {
  const [, type = '', quoted, plain] =
    /^(id|uri|emailAddress)\s*=\s*(?:"([^"]*)"|([^"\s]+))$/i.exec(text) ?? [];
  const value = quoted ?? plain ?? '';
  switch (type.toLowerCase()) {
    case 'id':
      return accountGrantee(value, from.accounts);
    case 'uri':
      return groupGrantee(value);
    case 'emailaddress':
      return emailGrantee(value, from.accounts);
    default:
      throw invalidArgument(from.header, text, 'Argument format not recognized');
  }
}

/**
 * Parses an `<AccessControlPolicy>`.
 * @returns the grants, and the owner that the document names. Check that this is the current owner of the bucket or
 *   object, because an ACL can't transfer ownership.
 * @throws S3Error MalformedACLError, InvalidRequest, InvalidArgument, UnresolvableGrantByEmailAddress
 */
export async function xmlAcl(
  bytes: Uint8Array,
  options: { readonly accounts: AccountDirectory },
): Promise<{ readonly ownerId: string; readonly grants: Acl }> {
  const document = parseAcl(bytes);
  const [owner] = document.all('Owner');
  const [list, ...more] = document.all('AccessControlList');
  const ownerId = owner?.text('ID');
  if (ownerId === undefined || list === undefined || more.length > 0) throw new S3Error('MalformedACLError');
  const elements = list.all('Grant');
  if (elements.length > maxGrants) throw tooMany();
  const grants: Grant[] = [];
  for (const element of elements) grants.push(await xmlGrant(element, options.accounts));
  return { ownerId, grants };
}

function parseAcl(bytes: Uint8Array): XmlElement {
  try {
    return readDocument(bytes, 'AccessControlPolicy');
  } catch (error) {
    if (error instanceof S3Error && error.code === 'MalformedXML') throw new S3Error('MalformedACLError');
    throw error;
  }
}

async function xmlGrant(element: XmlElement, accounts: AccountDirectory): Promise<Grant> {
  const name = element.text('Permission');
  const permission = permissions.find((known) => known === name);
  const [grantee, ...more] = element.all('Grantee');
  if (permission === undefined || grantee === undefined || more.length > 0)
    throw new S3Error('MalformedACLError');
  const id = grantee.text('ID');
  const uri = grantee.text('URI');
  const email = grantee.text('EmailAddress');
  if ([id, uri, email].filter((value) => value !== undefined).length !== 1)
    throw new S3Error('MalformedACLError');
  if (id !== undefined) return { grantee: await accountGrantee(id, accounts), permission };
  if (uri !== undefined) return { grantee: groupGrantee(uri), permission };
  return { grantee: await emailGrantee(email ?? '', accounts), permission };
}

async function accountGrantee(id: string, accounts: AccountDirectory): Promise<Grantee> {
  const account = await accounts.byId(id);
  if (account === undefined) {
    throw invalidArgument('CanonicalUser/ID', id, 'Invalid id');
  }
  return { account: account.id };
}

async function emailGrantee(email: string, accounts: AccountDirectory): Promise<Grantee> {
  const account = await accounts.byEmail(email);
  if (account === undefined) throw new S3Error('UnresolvableGrantByEmailAddress');
  return { account: account.id };
}

function groupGrantee(uri: string): Grantee {
  const found = (Object.entries(groupUris) as [Group, string][]).find(([, known]) => known === uri);
  if (found === undefined) {
    throw invalidArgument('Group/URI', uri, 'Invalid group uri');
  }
  return { group: found[0] };
}

function tooMany(): S3Error {
  return new S3Error('InvalidRequest', `An ACL can have at most ${maxGrants} grants.`);
}

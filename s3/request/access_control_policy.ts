import type { AccountDirectory } from '../../auth/credentials.ts';
import type { Owner } from '../../backend/backend.ts';
import { groupUris, type Acl, type Grant } from '../access/acl.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { headerAcl, xmlAcl, type AskedAcl } from '../access/acl_request.ts';
import { readXml } from '../xml/read.ts';
import { ownerElement } from './listing.ts';
import { readXmlBody } from './xml_body.ts';
import { element, parent, root } from '../xml/write.ts';

const schemaInstance = 'http://www.w3.org/2001/XMLSchema-instance';
const maxXmlBytes = 128 * 1024;

/** Returns an ACL as S3's XML: groups first, then accounts, each with its current display name. */
export async function accessControlPolicy(
  acl: Acl,
  of: { readonly owner: Owner; readonly accounts: AccountDirectory },
): Promise<string> {
  const inGroups = acl.filter(({ grantee }) => 'group' in grantee);
  const byAccount = acl.filter(({ grantee }) => 'account' in grantee);
  const grants: string[] = [];
  for (const grant of [...inGroups, ...byAccount]) grants.push(await grantElement(grant, of));
  return root('AccessControlPolicy', ownerElement('Owner', of.owner), parent('AccessControlList', ...grants));
}

async function grantElement(
  { grantee, permission }: Grant,
  of: { readonly owner: Owner; readonly accounts: AccountDirectory },
): Promise<string> {
  if ('group' in grantee) return grantText('Group', element('URI', groupUris[grantee.group]), permission);
  const account = grantee.account === of.owner.id ? of.owner : await of.accounts.byId(grantee.account);
  return grantText(
    'CanonicalUser',
    element('ID', grantee.account) + element('DisplayName', account?.displayName),
    permission,
  );
}

function grantText(type: string, grantee: string, permission: string): string {
  return (
    `<Grant><Grantee xmlns:xsi="${schemaInstance}" xsi:type="${type}">${grantee}</Grantee>` +
    `${element('Permission', permission)}</Grant>`
  );
}

/** The ACL that a PutBucketAcl or PutObjectAcl asks for, and the owner named in its XML, if any. */
export interface AskedPut {
  readonly asked: AskedAcl;
  readonly ownerId?: string;
}

/**
 * Reads the requested ACL from the headers or, if they have none, from the body.
 * @throws S3Error UnexpectedContent if both have one, MissingSecurityHeader if neither has, and the errors of
 *   `s3/access/acl_request.ts`.
 */
export async function readAskedAcl(call: Call): Promise<AskedPut> {
  const { accounts, dialect } = call.services;
  if (dialect().idleAcls) return readIdleAcl(call);
  const fromHeaders = await headerAcl(call.headers, accounts);
  const bytes = await readXmlBody(call, { maxBytes: maxXmlBytes });
  if (fromHeaders !== undefined) {
    if (bytes.length > 0) throw new S3Error('UnexpectedContent');
    return { asked: fromHeaders };
  }
  if (bytes.length === 0) throw new S3Error('MissingSecurityHeader');
  const { ownerId, grants } = await xmlAcl(bytes, { accounts });
  return { asked: { grants }, ownerId };
}

/** The ACL that MinIO shows for everything. */
export const idleAcl = root(
  'AccessControlPolicy',
  parent('Owner', element('ID', ''), element('DisplayName', '')),
  parent('AccessControlList', grantText('CanonicalUser', element('Type', 'CanonicalUser'), 'FULL_CONTROL')),
);

/** MinIO takes `private`, and any list that begins with full control. Both mean `private`. */
async function readIdleAcl(call: Call): Promise<AskedPut> {
  const bytes = await readXmlBody(call, { maxBytes: maxXmlBytes });
  const canned = call.headers.get('x-amz-acl') ?? '';
  const [list] = canned === '' ? readXml(bytes, 'AccessControlPolicy').all('AccessControlList') : [];
  if (canned === 'private' || list?.all('Grant')[0]?.text('Permission') === 'FULL_CONTROL')
    return { asked: { canned: 'private' } };
  throw new S3Error('NotImplemented', 'ACLs grant nothing in the dialect minio. Use a bucket policy.');
}

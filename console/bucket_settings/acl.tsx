/** Block Public Access, object ownership and the bucket's ACL. */
import { counted } from '../ui/format.ts';
import { Choice, Each, Either, Flag, inside, isTrue, Text } from './fields.tsx';
import { xmlSetting } from './setting.tsx';
import { childrenOf, element, find, textAt, withAt } from '../api/xml.ts';

const switches = [
  ['BlockPublicPolicy', 'Refuse new public policies'],
  ['RestrictPublicBuckets', 'Keep strangers out even if the policy is public'],
  ['BlockPublicAcls', 'Refuse new public ACLs'],
  ['IgnorePublicAcls', 'Ignore public ACLs that exist'],
] as const;

export const publicAccessBlock = xmlSetting({
  title: 'Block Public Access',
  hint: 'Guards against making this bucket public by mistake. With all four, nothing in it is public.',
  rights: ['s3:GetBucketPublicAccessBlock', 's3:PutBucketPublicAccessBlock'],
  subresource: 'publicAccessBlock',
  root: 'PublicAccessBlockConfiguration',
  absent: 'NoSuchPublicAccessBlockConfiguration',
  removal: 'DELETE',
  summary: (root) => `${switches.filter(([name]) => isTrue(root, name)).length} of 4 blocks are on`,
  Fields: (at) => (
    <>
      {switches.map(([name, label]) => (
        <Flag at={at} path={name}>
          {label} <small>{name}</small>
        </Flag>
      ))}
    </>
  ),
});

const ownerships = new Map([
  ['', 'Not set: ACLs are on, and the uploader owns'],
  ['BucketOwnerEnforced', "ACLs are off, and the bucket's owner owns all"],
  ['BucketOwnerPreferred', 'ACLs are on, and uploaders can hand over'],
  ['ObjectWriter', 'ACLs are on, and the uploader owns'],
]);

export const ownership = xmlSetting({
  title: 'Object ownership',
  hint: 'Says which account owns an uploaded object, and whether access control lists (ACLs) apply.',
  rights: ['s3:GetBucketOwnershipControls', 's3:PutBucketOwnershipControls'],
  subresource: 'ownershipControls',
  root: 'OwnershipControls',
  absent: 'OwnershipControlsNotFoundError',
  removal: 'DELETE',
  summary: (root) => ownerships.get(textAt(root, 'Rule/ObjectOwnership')) ?? '',
  Fields: (at) => <Choice at={at} path="Rule/ObjectOwnership" label="Ownership" options={[...ownerships]} />,
});

const groupUri = 'http://acs.amazonaws.com/groups/';
const groups = [
  [`${groupUri}global/AllUsers`, 'Anybody (public)'],
  [`${groupUri}global/AuthenticatedUsers`, 'Anybody with a key (public)'],
  [`${groupUri}s3/LogDelivery`, 'The access log service'],
] as const;
const permissions = [
  ['READ', 'List objects (READ)'],
  ['WRITE', 'Upload and delete (WRITE)'],
  ['READ_ACP', 'Read this ACL (READ_ACP)'],
  ['WRITE_ACP', 'Change this ACL (WRITE_ACP)'],
  ['FULL_CONTROL', 'Do all of these (FULL_CONTROL)'],
] as const;

export const acl = xmlSetting({
  title: 'Access control list',
  hint: 'The older way to give other accounts access. It can be changed only while ACLs are on. Prefer the policy.',
  rights: ['s3:GetBucketAcl', 's3:PutBucketAcl. Block Public Access may also forbid a public ACL'],
  subresource: 'acl',
  root: 'AccessControlPolicy',
  summary: (root) => counted(childrenOf(find(root, 'AccessControlList'), 'Grant').length, 'grant'),
  Fields: ({ value, onInput }) => (
    <Each
      // The list must stay in the document when it is empty.
      at={{
        value: find(value, 'AccessControlList') ?? element('AccessControlList'),
        onInput: (list) => onInput(withAt(value, list.name, list)),
      }}
      noun="grant"
      fresh={element('Grant', [element('Grantee', [element('ID')]), element('Permission', 'READ')])}
    >
      {(grant) => {
        const grantee = inside(grant, 'Grantee');
        const has = (name: string): boolean => find(grantee.value, name) !== undefined;
        return (
          <>
            <div class="pair">
              <Either
                at={grantee}
                label="To"
                options={[
                  [element('ID'), 'An account'],
                  [element('EmailAddress'), 'An account by email'],
                  [element('URI', groups[2][0]), 'A group'],
                ]}
              />
              {has('ID') && <Text at={grantee} path="ID" label="Account ID" isRequired />}
              {has('EmailAddress') && <Text at={grantee} path="EmailAddress" label="Email" isRequired />}
              {has('URI') && <Choice at={grantee} path="URI" label="Group" options={groups} />}
            </div>
            <Choice at={grant} path="Permission" label="May" options={permissions} />
          </>
        );
      }}
    </Each>
  ),
});

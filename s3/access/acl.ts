import { isDeepStrictEqual } from 'node:util';
import type { Owner } from '../../backend/backend.ts';

export const permissions = ['FULL_CONTROL', 'READ', 'WRITE', 'READ_ACP', 'WRITE_ACP'] as const;
export type Permission = (typeof permissions)[number];

/** Groups and their URIs in S3: everybody, everybody with a credential of any account, and the log delivery service. */
export const groupUris = {
  AllUsers: 'http://acs.amazonaws.com/groups/global/AllUsers',
  AuthenticatedUsers: 'http://acs.amazonaws.com/groups/global/AuthenticatedUsers',
  LogDelivery: 'http://acs.amazonaws.com/groups/s3/LogDelivery',
} as const;
export type Group = keyof typeof groupUris;

export type Grantee = { readonly account: string } | { readonly group: Group };

export interface Grant {
  readonly grantee: Grantee;
  readonly permission: Permission;
}

/** Grants of an ACL. The owner's own access doesn't depend on them. */
export type Acl = readonly Grant[];

/** Maximum number of grants in one ACL, as in S3. */
export const maxGrants = 100;

/** The supported values of `x-amz-acl`. */
const cannedAcls = [
  'private',
  'public-read',
  'public-read-write',
  'authenticated-read',
  'bucket-owner-read',
  'bucket-owner-full-control',
  'log-delivery-write',
] as const;
export type CannedAcl = (typeof cannedAcls)[number];

export function isCannedAcl(name: string): name is CannedAcl {
  return (cannedAcls as readonly string[]).includes(name);
}

/**
 * Returns the grants of a canned ACL.
 * @param owners.bucketOwner owner of the object's bucket; absent for the ACL of a bucket.
 */
export function cannedAcl(
  name: CannedAcl,
  owners: { readonly owner: Owner; readonly bucketOwner?: Owner },
): Acl {
  const full = [{ grantee: { account: owners.owner.id }, permission: 'FULL_CONTROL' }] as const;
  const group = (name: Group, permission: Permission): Grant => ({ grantee: { group: name }, permission });
  const { bucketOwner } = owners;
  switch (name) {
    case 'private':
      return full;
    case 'public-read':
      return [group('AllUsers', 'READ'), ...full];
    case 'public-read-write':
      return [group('AllUsers', 'READ'), group('AllUsers', 'WRITE'), ...full];
    case 'authenticated-read':
      return [group('AuthenticatedUsers', 'READ'), ...full];
    case 'log-delivery-write':
      return [group('LogDelivery', 'WRITE'), group('LogDelivery', 'READ_ACP'), ...full];
    case 'bucket-owner-read':
    case 'bucket-owner-full-control': {
      if (bucketOwner === undefined || bucketOwner.id === owners.owner.id) return full;
      const permission = name === 'bucket-owner-read' ? 'READ' : 'FULL_CONTROL';
      return [...full, { grantee: { account: bucketOwner.id }, permission }];
    }
  }
}

/**
 * Returns whether the ACL is public in S3's sense: it grants something to everybody, or to everybody with a credential.
 */
export function isPublicAcl(acl: Acl): boolean {
  return acl.some(isPublicGrant);
}

export function isPublicGrant({ grantee }: Grant): boolean {
  return 'group' in grantee && grantee.group !== 'LogDelivery';
}

/** Returns whether the ACL grants nothing to anybody but the owner. */
export function isOwnersAlone(acl: Acl, ownerId: string): boolean {
  return acl.every(({ grantee }) => 'account' in grantee && grantee.account === ownerId);
}

/**
 * Returns whether an ACL grants a permission to an account.
 * @param account undefined for anonymous callers.
 */
export function grantsPermission(acl: Acl, account: string | undefined, permission: Permission): boolean {
  return acl.some(
    (grant) =>
      (grant.permission === permission || grant.permission === 'FULL_CONTROL') &&
      includes(grant.grantee, account),
  );
}

function includes(grantee: Grantee, account: string | undefined): boolean {
  if ('account' in grantee) return grantee.account === account;
  return grantee.group === 'AllUsers' || (grantee.group === 'AuthenticatedUsers' && account !== undefined);
}

/** Returns the stored ACL that has only the grants which each of the stored ACLs has, by itself or by FULL_CONTROL. */
export function commonAcl(texts: readonly (string | undefined)[], ownerId: string): string | undefined {
  const acls = texts.map((text) => decodeAcl(text, ownerId));
  const covers = (acl: Acl, { grantee, permission }: Grant): boolean =>
    acl.some(
      (one) =>
        [permission, 'FULL_CONTROL'].includes(one.permission) && isDeepStrictEqual(one.grantee, grantee),
    );
  const common: Grant[] = [];
  for (const grant of acls.flat()) {
    if (!covers(common, grant) && acls.every((acl) => covers(acl, grant))) common.push(grant);
  }
  return encodeAcl(common, ownerId);
}

const groups = Object.keys(groupUris) as Group[];

/**
 * Encodes an ACL for storage. Each grant becomes a pair: the index of its permission, then the grantee's account id or
 * group index. Returns undefined for the default ACL, which gives the owner full control.
 */
export function encodeAcl(acl: Acl, ownerId: string): string | undefined {
  const [only] = acl;
  if (
    acl.length === 1 &&
    only?.permission === 'FULL_CONTROL' &&
    'account' in only.grantee &&
    only.grantee.account === ownerId
  ) {
    return undefined;
  }
  return JSON.stringify(
    acl.map(({ grantee, permission }) => [
      permissions.indexOf(permission),
      'account' in grantee ? grantee.account : groups.indexOf(grantee.group),
    ]),
  );
}

/**
 * Decodes an ACL that `encodeAcl` wrote.
 * @throws Error for any other text.
 */
export function decodeAcl(text: string | undefined, ownerId: string): Acl {
  if (text === undefined) return [{ grantee: { account: ownerId }, permission: 'FULL_CONTROL' }];
  const items: unknown = JSON.parse(text);
  if (!Array.isArray(items)) throw new Error('a stored ACL is not a list');
  return items.map((item: unknown) => {
    const [permissionAt, to] = Array.isArray(item) ? (item as unknown[]) : [];
    const permission = permissions[permissionAt as number];
    const group = typeof to === 'number' ? groups[to] : undefined;
    if (permission === undefined || (typeof to !== 'string' && group === undefined)) {
      throw new Error('a stored ACL has an invalid grant');
    }
    return { permission, grantee: typeof to === 'string' ? { account: to } : { group: group ?? 'AllUsers' } };
  });
}

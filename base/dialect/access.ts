import type { Subject } from './row.ts';

export const access = {
  title: 'Access',
  differences: {
    policyMeaning: {
      request: 'A policy of a user, group, role, key, session or bucket',
      aws: "It has AWS's meaning. One that came from MinIO's disks or by `mc admin` is translated",
      minio:
        "It has MinIO's meaning: `s3:GetObject`, `s3:DeleteObject` and `s3:ListBucket` also cover versions, and outside bucket policies `bucket/*` also covers the bucket. With MinIO's LDAP settings, `aws:username` [names people of LDAP](minio-services.md#names-in-policies) instead of users. Actions and condition keys that MinIO lacks keep AWS's meaning, but `s3:*` doesn't allow such actions. A session keeps this meaning after a change to `aws`, and so does a policy that only MinIO accepts",
    },
    acceptedPolicies: {
      request: 'A new policy',
      aws: "AWS's rules decide whether it is valid",
      minio:
        "MinIO's rules decide, so a `Principal` in a user's policy is ignored. The IAM API and the console also take what AWS accepts for users, groups and roles, and `s3d apply` takes only that",
    },
    bucketPolicies: {
      request: "A user's request to a bucket of its account that has a policy",
      aws: 'The bucket policy can allow or deny it',
      minio:
        "Only the user's own policies count. The bucket policy is for anonymous callers and other accounts",
    },
    idleAcls: {
      request: 'An ACL',
      aws: 'It grants access, and setting one needs a right of its own',
      minio:
        'No ACL grants anything. That of a new object or bucket is accepted and not stored. `?acl` always shows `private`, takes no other, and needs the rights for the bucket policy',
    },
    forwardedAddresses: {
      request: '`aws:SourceIp`, if no proxy of `[proxy] trusted` names the client',
      aws: "It is the peer's address",
      minio:
        'The request must be allowed for the peer, and for each address in `X-Forwarded-For`, `X-Real-IP` and `Forwarded`',
    },
    filteredBuckets: {
      request: 'ListBuckets without `s3:ListAllMyBuckets`',
      aws: '403',
      minio:
        'The buckets for which the caller has `s3:ListBucket` or `s3:GetBucketLocation`, or 403 if there are none',
    },
    missingThings: {
      request: 'A request for a missing key or bucket',
      aws: 'A key is 404 for those who may list the bucket, and a bucket for everybody',
      minio: '404 if the request would be allowed, and otherwise 403',
    },
    plainWriteRights: {
      request: 'An upload or a copy with tags, or a write with `If-Match`',
      aws: 'It also needs the rights for tags, or the right to read',
      minio: 'It needs no further right',
    },
    anonymousCallers: {
      request: 'An anonymous request that a bucket policy allows',
      aws: 'Copies, multipart uploads, `response-*` parameters and GetBucketPolicy are refused',
      minio: 'Form uploads and PutObjectRetention are refused',
    },
    policyStatus: {
      request: 'GetBucketPolicyStatus',
      aws: '`true` if anything is public',
      minio: '`TRUE` if everybody may both list the bucket and write to it',
    },
    listenRights: {
      request: '`mc watch`',
      aws: 'It needs the right to list',
      minio: 'It needs `s3:ListenBucketNotification`, or `s3:ListenNotification` for all buckets',
    },
    sessionsWithoutRole: {
      request: 'AssumeRole with a `RoleArn` that names no role, or without one',
      aws: 'The first is refused. The second gives any caller its own rights for up to a week',
      minio:
        'Both give the caller its own rights for up to 365 days. Service accounts and sessions are refused',
    },
    substituteNames: {
      request: '`mc admin` with a policy or group whose name IAM refuses, such as `team:read` or `Data Team`',
      aws: 'There is none, and none can be made',
      minio: 'The name stands for the one that the import gives, such as `team-read-6af867b5`',
    },
  },
  deviations: {
    listedNames: {
      request:
        'A list of policies or groups, with a name such as `team:read`, or two that differ only in case',
      minio: 'It has these names',
      s3d: "It has names such as `team-read-6af867b5`. A new name can't differ from another only in case. If the import has renamed a built-in policy, the old name means the built-in one, except for those who hold the renamed one",
      reason: "Only names that follow IAM's rules are stored",
    },
    userNames: {
      request:
        'A user or access key with other characters than ASCII letters, digits and `_.@+-`, a user with more than 64, or `bob` beside `Bob`',
      minio: 'It works',
      s3d: "It can't be made, and is not carried over. `health` warns, and [MinIO's system folder stays](minio-disks.md#freeing)",
      reason: 'Under another name, `aws:username` would open other folders, or miss a Deny',
    },
    forgedAddress: {
      request:
        'A request that a policy allows for its first forwarded address, but not for the peer or a later one',
      minio: 'Allowed',
      s3d: '403, until `[proxy] trusted` names the proxies',
      reason: 'Any client can send these headers',
      isHole: true,
    },
    namesakeOfUser: {
      request: 'A person of LDAP asks for the folder of their name, and a user has that name too',
      minio: 'Allowed',
      s3d: '403, [unless the user came from a MinIO with LDAP](minio-services.md#names-in-policies)',
      reason: "Turning LDAP on would give the user's files to somebody else",
      isHole: true,
    },
    evadedDeny: {
      request:
        "A request that gets around a Deny: listing versions or watching if a listing is denied, a version's attributes of a denied object, an anonymous deletion of a denied version, or a bucket that `*-old` names",
      minio: 'Allowed',
      s3d: '403',
      reason: 'The Deny was meant to hold',
      isHole: true,
    },
    evadedCondition: {
      request:
        'A request that meets a condition only by a header or parameter without effect, or hides a value from it: the tags of the source of a copy, or the versions in DeleteObjects',
      minio: 'Allowed',
      s3d: '403',
      reason: 'A condition must also hold for what the request really does',
      isHole: true,
    },
    ignoredResource: {
      request: 'A request outside the `Resource` of an Allow whose action is `*`',
      minio: 'Allowed',
      s3d: '403',
      reason: 'The statement names its resources',
      isHole: true,
    },
    anonymousPolicyChange: {
      request: 'An anonymous change of a bucket policy that allows `s3:*`',
      minio: 'Allowed',
      s3d: '403',
      reason: 'A stranger could lift every Deny',
      isHole: true,
    },
    anonymousPageType: {
      request: 'An anonymous GET whose `response-content-type` is HTML, XML or a script',
      minio: 'The object, with that type',
      s3d: '400',
      reason: 'A link could make browsers run any public object as a page',
      isHole: true,
    },
    refusalBodies: {
      request: 'A refused GetBucketPolicyStatus; DeleteObjects without the right in a missing bucket',
      minio: '403 without a body; 200 with an error for each key',
      s3d: '403 AccessDenied; 404 NoSuchBucket',
      reason: 'Clients report these better',
    },
    lockWithoutRight: {
      request:
        'Setting a legal hold with an upload, or a retention with a bypass, without the right to set it',
      minio: 'Allowed',
      s3d: '403',
      reason: 'Any writer could make objects undeletable',
      isHole: true,
    },
    existenceBeforeRights: {
      request: 'A request for the tags or the retention of a missing object, without the right',
      minio: '404',
      s3d: '403',
      reason: 'Strangers could find out which keys exist',
      isHole: true,
    },
    unknownPolicyField: {
      request: 'A policy with an unknown field, such as `Conditon`, or with a field twice',
      minio: 'The field is ignored',
      s3d: 'Refused, with the name of the field',
      reason: 'The policy would allow more than it says',
      isHole: true,
    },
    lenientPolicies: {
      request:
        "A policy with forms such as `NotAction` or a `Service` as principal, from the console, `s3d admin`, the IAM API, a migration, or for a role's session",
      minio: 'It has none of these entrances, and refuses the forms',
      s3d: 'Accepted. mc, PutBucketPolicy and other sessions refuse them',
      reason: 'They are valid in AWS, and access logs need the principal',
    },
    anyResource: {
      request: 'A new policy with the resource `*`',
      minio: 'Refused',
      s3d: 'Accepted',
      reason: "MinIO's last releases accept it",
    },
    earlyRefusal: {
      request: 'An anonymous DeleteObjects where strangers may delete nothing, or a form without a signature',
      minio: '200 with an error for each key; 400 for the form',
      s3d: '403',
      reason: "A stranger's body isn't read",
    },
    publicWrites: {
      request: 'GetBucketPolicyStatus for a bucket that everybody may list',
      minio: "`TRUE` if the policy allows `s3:PutObject` on the bucket's own ARN",
      s3d: '`TRUE` if it allows that on all objects',
      reason: 'MinIO answers `FALSE` after `mc anonymous set public`',
    },
    policyText: {
      request: 'GetBucketPolicy',
      minio: 'The policy written anew, with its own order and spelling of values',
      s3d: 'The text that was put',
      reason: 'Both mean the same, and tools compare the text with what they sent',
    },
    sessionAnswer: {
      request: 'AssumeRole',
      minio: 'The answer has only the credentials',
      s3d: "It also has AWS's other fields and headers",
      reason: "AWS's clients may read them",
    },
    sessionsAsAdmins: {
      request: "A call of MinIO's admin API with the credentials of AssumeRole",
      minio: "The user's `admin:` actions allow it",
      s3d: '403',
      reason: 'A session could make a key that never ends',
    },
    inexactRights: {
      request:
        "A version's attributes, if two statements allow the two actions; a condition on `s3:LocationConstraint`",
      minio: 'Allowed',
      s3d: '403',
      reason: "s3d can't express these rights exactly, and then allows less",
    },
  },
} satisfies Subject;

import type { Subject } from './row.ts';

export const services = {
  title: 'Events and sign-in',
  differences: {
    minioEventRules: {
      request: 'A new event rule that names a broker by `arn:minio:…`',
      aws: "It has S3's events and filters",
      minio:
        "It has [MinIO's](minio-services.md#events), as such a rule for a webhook or NATS has in both dialects",
    },
  },
  deviations: {
    unsentEvents: {
      request:
        'A rule for transitions, restores, the scanner, late replication, or deletions of missing keys',
      minio: 'These events are sent',
      s3d: 'They are not. `health` has a note if a rule names one',
      reason: 's3d has no such events',
    },
    repeatedEventRule: {
      request: 'An event rule that the bucket has already',
      minio: '400',
      s3d: '200, and the rule is kept once',
      reason: 'mc would not recognize the error, so `mc event add --ignore-existing` would fail',
    },
    providerSessions: {
      request: 'A login by OpenID or LDAP that asks for more than 12 hours',
      minio: 'The session lasts up to a year',
      s3d: 'It lasts 12 hours',
      reason: "s3d doesn't learn when a provider removes a person",
    },
    providerServiceAccounts: {
      request: 'A request with a service account of a person of OpenID or LDAP',
      minio: 'It is served',
      s3d: 'These keys are not carried over. The console makes keys for up to 30 days',
      reason: "s3d doesn't learn when a provider removes a person",
    },
    refusedLogins: {
      request: 'A login with a wrong token or password, or without a policy',
      minio: '400 `InvalidParameterValue`',
      s3d: '400 `InvalidIdentityToken`, or 403 `AccessDenied`',
      reason: 'All providers share these answers',
    },
    foreignUserinfo: {
      request:
        "A login with one person's ID token and another's access token, or with a token that the client's secret has signed",
      minio: 'It is accepted',
      s3d: 'It is refused',
      reason: 'Only the provider may say which claims a person has',
      isHole: true,
    },
    tracedSecrets: {
      request: '`mc admin trace -v`, and audit entries',
      minio: 'They have signatures and session tokens, and a trace has bodies',
      s3d: 'These are left out',
      reason: 'A reader could repeat the requests',
      isHole: true,
    },
    auditNames: {
      request: '`api.name` in audit entries',
      minio: 'Its own names, such as `ServerInfo`, `ListObjectsV2M` and `PutObjectExtract`',
      s3d: "An admin call is named after its path, such as `Info`. Some calls of S3 have AWS's name",
      reason: "s3d's routes are not divided as MinIO's are",
    },
  },
} satisfies Subject;

/**
 * `node tests/bench/policy.ts`: measures what 100 statements cost for each request, in a bucket policy and in identity
 * policies. All statements match the requested action and have a condition that doesn't hold. Target: less than 50
 * microseconds.
 */
import type { Credential } from '../../auth/credentials.ts';
import type { Bucket } from '../../backend/backend.ts';
import { knownActions, knownObjectActions } from '../../auth/actions.ts';
import { isAllowed } from '../../s3/access/decide.ts';
import { checkDocument } from '../../auth/policy/access.ts';
import { Policies } from '../../auth/policy/policies.ts';

const statementCount = 100;
const targetMicroseconds = 50;
const rounds = 5;
const decisionsPerRound = Number(process.env['BENCH_DECISIONS'] ?? 20_000);

const statements = Array.from({ length: statementCount }, (_, i) => ({
  Effect: i % 2 === 0 ? 'Allow' : 'Deny',
  Principal: { AWS: i === statementCount - 2 ? '222222222222' : `${100_000_000_000 + i}` },
  Action: ['s3:GetObject', 's3:Put*'],
  Resource: [`arn:aws:s3:::photos/team-${i}/*/public/*`, 'arn:aws:s3:::photos/*'],
  Condition: {
    StringLike: { 'aws:Referer': `https://site-${i}.example.com/*` },
    IpAddressIfExists: { 'aws:SourceIp': ['10.0.0.0/8', '2001:db8::/32'] },
  },
}));
const everyone = statements.map((statement) => ({ ...statement, Principal: '*' }));

const credential: Credential = {
  accessKeyId: 'k',
  secretAccessKey: 's',
  accountId: '222222222222',
  displayName: 'ann',
  admin: false,
  policy: [{ bucket: '*', actions: ['s3:*'] }],
};
const policies = new Policies({
  actions: knownActions,
  objectActions: knownObjectActions,
  knownKey: (key) => key.startsWith('aws:'),
});
const values = (key: string): readonly string[] | undefined =>
  key === 'aws:referer'
    ? ['https://elsewhere.example.com/']
    : key === 'aws:sourceip'
      ? ['10.1.2.3']
      : undefined;

function documentOf(list: readonly object[]): string {
  // A policy has at most 20 KiB, so longer names are shortened.
  return JSON.stringify({ Version: '2012-10-17', Statement: list.map(shortened) });
}

/** Returns the statements as identity policies, in so many documents. */
function identityPolicies(documents: number): Partial<Credential> {
  const size = statementCount / documents;
  const own = statements.map((statement) => ({ ...statement, Principal: undefined }));
  const policies = Array.from({ length: documents }, (_, i) => ({
    source: `policy ${i}`,
    rights: documentOf(own.slice(i * size, (i + 1) * size)),
  }));
  for (const { rights } of policies) checkDocument(rights, 'identity');
  return { policies };
}

/** Returns the microseconds per decision in the fastest of several rounds. */
function measure(list: readonly object[] | undefined, rights: Partial<Credential> = {}): number {
  const caller = { ...credential, ...rights };
  const bucket: Bucket = {
    name: 'photos',
    owner: { id: '111111111111', displayName: 'main' },
    createdMs: 0,
    region: 'eu-central-1',
    public: false,
    settings: new Map(list === undefined ? [] : [['policy', documentOf(list)]]),
  };
  let best = Infinity;
  let allowed = 0;
  for (let round = 0; round < rounds; round += 1) {
    // Uses CPU time, which doesn't include other work on the machine.
    const begun = process.threadCpuUsage().user;
    for (let i = 0; i < decisionsPerRound; i += 1) {
      const question = {
        credential: caller,
        action: 's3:GetObject',
        bucket,
        key: `a/b/c/${i}`,
        object: undefined,
        values,
      };
      if (isAllowed(question, policies)) allowed += 1;
    }
    best = Math.min(best, (process.threadCpuUsage().user - begun) / decisionsPerRound);
  }
  if (allowed > 0) throw new Error('nothing of this is allowed');
  return best;
}

function shortened(statement: object): object {
  const { Condition: _, ...rest } = statement as { readonly Condition: unknown };
  return JSON.stringify(statement).length * statementCount < 20_000
    ? statement
    : {
        ...rest,
        Resource: 'arn:aws:s3:::photos/*',
        Condition: { StringLike: { 'aws:Referer': 'https://a.example/*' } },
      };
}

const results = {
  '100 statements, named accounts': measure(statements),
  '100 statements, everyone': measure(everyone),
  '100 statements, one identity policy': measure(undefined, identityPolicies(1)),
  '100 statements, ten identity policies': measure(undefined, identityPolicies(10)),
  'only grants': measure(undefined),
};
for (const [name, microseconds] of Object.entries(results)) {
  process.stdout.write(`${name}: ${microseconds.toFixed(1)} us a request\n`);
}
process.exitCode = Math.max(...Object.values(results)) > targetMicroseconds ? 1 : 0;

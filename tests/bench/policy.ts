/**
 * `node tests/bench/policy.ts`: measures what a bucket policy with 100 statements costs for each request. All
 * statements match the requested action and have a condition, and only the last one decides. Target: less than 50
 * microseconds.
 */
import type { Credential } from '../../auth/credentials.ts';
import type { Bucket } from '../../backend/backend.ts';
import { knownActions, knownObjectActions } from '../../auth/actions.ts';
import { isAllowed } from '../../s3/access/decide.ts';
import { Policies } from '../../auth/policy/policies.ts';

const statementCount = 100;
const targetMicroseconds = 50;
const rounds = 5;
const decisionsPerRound = 20_000;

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

/** Returns the microseconds per decision in the fastest of several rounds. */
function measure(list: readonly object[]): number {
  // A policy has at most 20 KiB, so longer names are shortened.
  const text = JSON.stringify({ Version: '2012-10-17', Statement: list.map(shortened) });
  const bucket: Bucket = {
    name: 'photos',
    owner: { id: '111111111111', displayName: 'main' },
    createdMs: 0,
    region: 'eu-central-1',
    public: false,
    settings: new Map([['policy', text]]),
  };
  let best = Infinity;
  let allowed = 0;
  for (let round = 0; round < rounds; round += 1) {
    // Uses CPU time, which doesn't include other work on the machine.
    const begun = process.threadCpuUsage().user;
    for (let i = 0; i < decisionsPerRound; i += 1) {
      const question = {
        credential,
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

const results = { 'named accounts': measure(statements), everyone: measure(everyone) };
for (const [name, microseconds] of Object.entries(results)) {
  process.stdout.write(`${statementCount} statements, ${name}: ${microseconds.toFixed(1)} us a request\n`);
}
process.exitCode = Math.max(...Object.values(results)) > targetMicroseconds ? 1 : 0;

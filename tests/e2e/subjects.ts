/**
 * What each end-to-end test is about. `.ci/run` runs a test if its subject, or a file that it imports, has changed since it
 * last passed. A test that isn't named here always runs.
 */
import type { Inputs } from '../runner/fingerprint.ts';

const installation = ['package.json', 'tsconfig.build.json', 'bin/', 'packaging/'];
const identities = ['iam/', 'auth/', 's3/access/'];
const remotes = ['backend/remotes/', 's3/client/', 'server/features/'];
const pairs = [...remotes, 'admin/sites/', 'backend/replication/', 'backend/engine/', 's3/replication/'];
const disks = ['server/disks/', 'server/status/', 'shards/', 'wal/', 'base/files/', 'base/level/'];
const members = ['backend/distributed/', 'server/cluster/', 'cmd/commands/nodes/'];
const quorum = ['s3db/', 'server/database/', 'cmd/commands/database/'];
const setup = ['cmd/commands/setup/', 'server/certificates/', 'server/cluster/', 'docs/deploy/cluster.md'];

/** Files and folders, by the name of a test or a folder of tests. The longest name that fits counts. */
const subjects: Readonly<Record<string, readonly string[]>> = {
  apply: ['admin/apply/', 's3/settings/', 'cmd/commands/apply/', 'server/gateway/'],
  archive_hold: [
    'backend/distributed/archive/',
    'backend/state/',
    'backend/engine/garbage/',
    'server/archive/',
  ],
  audit: ['backend/distributed/audit/', 'backend/state/', 'backend/filesystem/'],
  bind: ['server/config/', 'server/process/', 'transport/'],
  brokers: ['backend/notifications/', 'backend/engine/', 'server/features/', 'server/config/'],
  console: ['console/', 'admin/'],
  'console/plain_http': ['console/', 'admin/', 'cmd/commands/server/'],
  'console/sign_in': ['console/', 'admin/', ...identities],
  content: ['backend/content/', 'backend/engine/content/', 'backend/distributed/wrong_shards/'],
  discovery: [...quorum, ...members],
  disks,
  erasure_sets: members,
  export: ['cmd/commands/export/', 's3/client/', 's3/settings/'],
  failures: [...quorum, ...members, ...disks, 'backend/engine/', 'transport/'],
  first_cluster: setup,
  full_disks: [...disks, 'backend/engine/garbage/'],
  install: [...installation, 'index.ts', 'server/embed.ts', 'sdk/*/*.{json,toml}', 'sdk/*/src/*'],
  locks: ['s3db/locks/', 'admin/locks/', 'cmd/commands/lock/'],
  maintenance: ['admin/maintenance/', 'admin/cluster/', 'cmd/commands/maintenance/', 'server/status/'],
  membership: members,
  migrate: [...remotes, 'backend/migration/', 'admin/migration/', 'cmd/commands/migrate/'],
  minio_api: [
    ...identities,
    ...remotes,
    's3/replication/',
    'admin/minio/',
    's3/middleware/',
    'tests/e2e/minio_api/',
  ],
  minio_disk_reader: ['backend/minio_disks/'],
  minio_move_in: [
    ...remotes,
    'backend/migration/',
    'backend/minio_disks/',
    'admin/migration/',
    'iam/minio/',
    'cmd/commands/migrate/',
    'cmd/commands/server/',
  ],
  minio_watch: ['s3/listen/', 'backend/engine/watches/', 'admin/minio/metrics/', 'auth/authenticate.ts'],
  monitoring: [
    'server/metrics/',
    'packaging/monitoring/',
    'docs/operate/monitor.md',
    'docs/reference/metrics.md',
  ],
  packaging: [...installation, 'Dockerfile', '.dockerignore', 'compose*.yaml'],
  'packaging/minio_compose': [
    ...[...installation, 'Dockerfile', 'tests/e2e/packaging/minio.compose.yaml'],
    ...['cmd/commands/server/', 'admin/minio/', 'backend/minio_disks/', 'backend/migration/'],
  ],
  paired_reads: pairs,
  postgres: ['s3db/postgres/', 'backend/state/', 'server/database/', 'cmd/commands/database/'],
  proxies: ['base/http/', 'docs/deploy/network.md'],
  python_sdk: ['sdk/python/s3d_client/*.py', 'sdk/python/pyproject.toml', 'tests/e2e/clients/*.py', 'admin/'],
  rate_limits: ['backend/rate_limits/', 'admin/rate_limits/', 's3/middleware/', 's3/authorization.ts'],
  recipes: ['docs/use/', 'docs/operate/', 'tests/recipes/', 'cmd/'],
  recover_hosts: [
    ...quorum,
    'cmd/commands/recover/',
    'server/recovery_file/',
    'server/archive/',
    'backend/distributed/archive/',
  ],
  recover: [
    ...quorum,
    ...disks,
    'cmd/commands/recover/',
    'server/archive/',
    'server/recovery_file/',
    'backend/distributed/',
  ],
  recovery: quorum,
  redis_cache: ['backend/content/cache/'],
  remotes_and_full_disk: [...remotes, ...disks],
  replica_moves: [...quorum, ...disks],
  replication: [...remotes, 'backend/replication/', 's3/replication/', 'docs/use/replicate.md'],
  policy_warnings: [
    ...identities,
    'admin/access/',
    'admin/apply/',
    'server/features/',
    'cmd/commands/access/',
  ],
  row_cache: [...quorum, 'backend/state/', 'backend/engine/', 'server/process/', 'server/backends/'],
  server_cluster: [...setup, 'cmd/commands/server/', 'server/disks/', 'server/database/', 'admin/server.ts'],
  service_keys: [...identities, 'server/certificates/'],
  settings: ['server/config/', 'server/gateway/', 'admin/settings/', 'cmd/commands/settings/'],
  server_disks: ['cmd/commands/server/', 'cmd/commands/recover/', 'server/disks/', 'server/recovery_file/'],
  site: ['docs/', 'packaging/site.ts'],
  sites: [...pairs, ...identities, 'cmd/commands/sites/', 'server/gateway/'],
  stand_ins: ['s3/testing/stand_in/'],
  three_machines: setup,
  tiers: [...remotes, 'backend/engine/tiers/', 'backend/engine/lifecycle/', 'backend/engine/garbage/'],
  tools: ['s3/', 'auth/'],
  vault: [
    'backend/content/',
    'backend/engine/',
    'server/features/encryption.ts',
    'server/gateway/encryption.ts',
    'admin/encryption/',
    'cmd/commands/encryption/',
  ],
  webtransport: ['transport/', 'server/certificates/'],
  wrong_clock: ['base/time/', 's3db/time/', 'backend/engine/', 'tests/harness/shifted_clock_preload.ts'],
};

/** Returns the inputs of a test file, or undefined if it always runs. */
export function inputsOfTest(file: string): Inputs | undefined {
  const name = file.slice('tests/e2e/'.length, -'.test.ts'.length);
  const subject = subjects[name] ?? subjects[name.split('/')[0] ?? ''];
  if (subject === undefined) return undefined;
  const files = subject.map((path) => (path.endsWith('/') ? `${path}**` : path));
  return { programs: [file], files: [...files, 'package-lock.json', 'tests/e2e/requirements.txt'] };
}

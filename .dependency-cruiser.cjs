/**
 * The one direction of dependency, between the folders and inside them; docs/internals/folders.md tells what each is for.
 * Under each folder stand the folders inside it that hold code, from the ground up: each may import those before it.
 * Files that lie beside inner folders are shared by them or put them together: `no-cycles` alone binds them, and what
 * the top folders may import.
 */
const floors = {
  // The file system opens LevelDB databases, and those use it.
  base: [
    'runtime',
    'dialect',
    'text',
    'bytes',
    'parsing',
    'time',
    'async',
    'threads',
    '(files|level)',
    'http',
  ],
  backend: [
    ...['state', 'jobs', 'rate_limits', 'requests', 'remotes', 'content', 'lifecycle', 'engine'],
    ...['distributed', 'minio_disks', 'filesystem', 'notifications', 'quotas', 'replication', 'migration'],
    'backups',
  ],
  'backend/content': ['cache', 'checksums', 'compression', 'encryption', 'frames'],
  'backend/engine': [
    ...['rows', 'versions', 'content', 'objects', 'uploads', 'watches', 'buckets'],
    ...['tiers', 'undo', 'lifecycle', 'garbage', 'key_rotation'],
  ],
  'backend/distributed': [
    ...['erasure', 'placement', 'members', 'read', 'write'],
    ...['transfer', 'repair', 'rebalance', 'audit', 'wrong_shards', 'recode', 'archive'],
  ],
  s3db: [
    'tables',
    'locks',
    'wire',
    'raft',
    'time',
    'driver',
    'state',
    'replica',
    'backup',
    'postgres',
    'cluster',
    'client',
    'server',
  ],
  s3: [
    ...[
      'xml',
      'http',
      'access',
      'request',
      'cors',
      'lifecycle',
      'website',
      'replication',
      'dialect',
      'settings',
    ],
    ...['access_log', 'middleware', 'operations', 'minio', 'watch', 'client'],
  ],
  's3/operations': ['buckets', 'objects', 'uploads'],
  iam: ['store', 'credentials', 'users', 'minio', 'providers', 'login', 'query', 'api', 'sts'],
  cmd: ['cli', 'commands'],
  provision: ['plan', 'grow', 'service', 'volumes', 'database', 'recover'],
  control: ['remotes', 'apply', 'move_in', 'dialect', 'sites', 'export'],
  admin: [
    'http',
    'code',
    'cluster',
    'buckets',
    'settings',
    'connections',
    'events',
    'locks',
    'users',
    'keys',
    'recovery_key',
    'backups',
    'encryption',
    'access',
    'account',
    'rate_limits',
    'apply',
    'remotes',
    'migration',
    'replication',
    'sites',
    'dialect',
    'clock',
    'tiers',
    'undo',
    'maintenance',
    'jobs',
    'history',
    'diagnostics',
    'minio',
    'openapi',
    'console',
  ],
  server: [
    'config',
    'certificates',
    'metrics',
    'process',
    'disks',
    'recovery_file',
    'history',
    'features',
    'gateway',
    'database',
    'shard_host',
    'status',
    'cluster',
    'archive',
    'backends',
  ],
};

/** What each top folder may import. */
const allowed = {
  base: [],
  console: ['base', 'admin'],
  auth: ['base'],
  transport: ['base'],
  wal: ['base'],
  shards: ['base', 'transport', 'wal'],
  s3db: ['base', 'auth', 'transport', 'wal'],
  backend: ['base', 's3db', 'shards'],
  s3: ['base', 'auth', 'backend'],
  iam: ['base', 'auth', 'backend', 's3db'],
  control: ['base', 'auth', 'backend', 's3db', 's3', 'iam'],
  admin: ['base', 'auth', 'backend', 's3db', 's3', 'iam', 'control'],
  server: ['base', 'auth', 'transport', 'wal', 'shards', 's3db', 'backend', 's3', 'iam', 'control', 'admin'],
};
allowed.provision = [...allowed.server, 'server'];
allowed.cmd = [...allowed.provision, 'provision'];

const code = Object.keys(allowed);
const isTest = '\\.test\\.ts$|/testing/';

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [
    { name: 'no-cycles', severity: 'error', from: {}, to: { circular: true } },
    {
      name: 'no-orphans',
      severity: 'error',
      from: {
        orphan: true,
        pathNot: ['\\.test\\.ts$', '\\.d\\.ts$', '^[^/]+\\.config\\.ts$', '^(packaging|tests)/'],
      },
      to: {},
    },
    {
      name: 'no-dev-dependencies',
      severity: 'error',
      // The package holds the console as a bundle, so it needs neither its libraries nor its compiler.
      from: { path: `^(${code.join('|')})/`, pathNot: `${isTest}|^console/|^admin/console/bundle\\.ts$` },
      // The package holds a copy of the HTTP/3 library; see packaging/build.ts.
      to: { dependencyTypes: ['npm-dev'], pathNot: 'node_modules/@(types|currentspace/http3)' },
    },
    {
      name: 'sdk-stands-alone',
      severity: 'error',
      from: { path: '^sdk/typescript/' },
      to: { pathNot: '^sdk/typescript/', dependencyTypesNot: ['core'] },
    },
    {
      name: 'console-imports-types',
      comment: 'the console may import only types from admin/',
      severity: 'error',
      from: { path: '^console/' },
      to: { path: '^admin/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'commands-import-types',
      comment: 'a command may import only the types of an api.ts or shapes.ts, so that it loads no schemas',
      severity: 'error',
      from: { path: '^cmd/', pathNot: isTest },
      to: { path: '^(admin.*/api|control/.*/shapes)\\.ts$', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'commands-open-no-storage',
      comment: 'a command parses, asks and prints; work on stored data belongs in provision/ or server/',
      severity: 'error',
      from: { path: '^cmd/', pathNot: isTest },
      to: { path: '^(shards|wal|s3db/state)/' },
    },
    {
      name: 'no-tests-from-code',
      severity: 'error',
      from: { path: `^(${code.join('|')})/`, pathNot: isTest },
      to: { path: `${isTest}|^tests/` },
    },
    ...Object.entries(allowed).map(([folder, may]) => ({
      name: `${folder}-imports`,
      comment: `${folder}/ may import only: ${may.join(', ') || 'nothing of ours'}`,
      severity: 'error',
      from: { path: `^${folder}/`, pathNot: isTest },
      to: {
        path: `^(${[...code, 'packaging', 'tests'].filter((other) => other !== folder && !may.includes(other)).join('|')})/`,
      },
    })),
    ...Object.entries(floors).map(([folder, inner]) => ({
      name: `${folder}-order`,
      comment: `each folder in ${folder}/ needs a place in \`floors\``,
      severity: 'error',
      from: {},
      to: { path: `^${folder}/[^/]+/`, pathNot: `^${folder}/(${inner.join('|')}|testing)/` },
    })),
    ...Object.entries(floors).flatMap(([folder, inner]) =>
      inner.slice(0, -1).map((floor, at) => ({
        name: `${folder}/${floor}-imports`,
        comment: `of ${folder}/, ${floor}/ may import only: ${inner.slice(0, at).join(', ') || 'no inner folder'}`,
        severity: 'error',
        from: { path: `^${folder}/${floor}/`, pathNot: isTest },
        to: { path: `^${folder}/(${inner.slice(at + 1).join('|')})/` },
      })),
    ),
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(^|/)(dist|data|assembly)/' },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
    },
  },
};

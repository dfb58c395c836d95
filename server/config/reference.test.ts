/** Generates the reference of the config's keys from the schema. `vitest run FILE -u` rewrites the page. */
import { expect, test } from 'vitest';
import { z } from 'zod';
import { runtimeKeys } from './runtime_keys.ts';
import { configSchema } from './schema.ts';

const introduction = `# Configuration

<!-- server/config/reference.test.ts generates this page from the schema. -->

\`s3d init\` writes a config, which is a TOML file. \`cluster.toml\`, in the repository and in the package, is an example for several hosts.
Unknown keys are errors. Relative paths start at \`base_path\`, and a relative \`base_path\` at the working directory; \`~\` and variables aren't
expanded. [Ranges](cli.md#ranges) such as \`node{0...4}\` shorten long lists.

Keys marked *live* can be [changed without a restart](../operate/maintain.md#changing-settings).

The config is UTF-8. Other text files (keys, secrets, certificates, tokens, passwords, AWS profiles, users) may also be UTF-16, as
Windows PowerShell writes it. Byte-order marks are ignored. A value in any other encoding is refused.

| command | config that it reads without \`-config\` |
|---|---|
| \`s3d\`, \`certs\`, \`format\`, \`env\` | \`config/server.toml\` |
| \`s3d admin\` | \`cluster.toml\`, or else \`config/server.toml\` |
| \`s3d join\` | writes \`cluster.toml\`, and refuses to replace one |
`;

/** Introduction to each table's keys in the reference. */
const tableNotes: Readonly<Record<string, string>> = {
  '': '[Addresses](../deploy/network.md#addresses) explains `host` and `bind`, and [Threads](resources.md#threads) explains `gateways`. [The memory budget](../deploy/sizing.md#the-memory-budget) explains `memory`. With `signature_v2 = "presigned"`, the older signature works in forms and in presigned URLs of objects; `all` accepts it in headers too.',
  tls: "[Certificates for clients](../deploy/network.md#certificates-for-clients), which are reloaded when they change. Instead of this table, the top level can have `tls = true` (the default: s3d's own certificate) or `tls = false` (plain HTTP for S3, behind a proxy or on loopback). The admin listener is then plain only on a loopback `host`, because administrators send it their secrets.",
  'tls.certificates': 'Further certificates. A client gets the one for the name that it asks for.',
  proxy: '[Proxies](../deploy/network.md#proxies) that may name their clients.',
  logging:
    '[The request log](../operate/monitor.md#the-request-log). `interval` is for the access logs of buckets, of which each gateway writes its own objects.',
  'logging.rules': 'Other levels of the request log for some buckets or prefixes.',
  website:
    '[Websites](../use/buckets.md#websites), which show only what anyone may read. Names in `hosts` must be listed because anyone could otherwise take over the S3 endpoint with a bucket of its name.',
  rs: '[The erasure code](../concepts.md#erasure-coding). It needs at least `data + parity` shard nodes. It must be the same on all gateways, and applies to new objects until `s3d admin code` [sets a code](placement.md#changing-the-code). Without this table, the code is 3 + 2.',
  sets: '[Erasure sets](../deploy/topology.md#erasure-sets), for a new cluster. Without this table, all nodes form one ring.',
  storage_classes:
    'Storage classes with an erasure code of their own. STANDARD uses `[rs]`. So do STANDARD_IA, ONEZONE_IA, INTELLIGENT_TIERING, REDUCED_REDUNDANCY and GLACIER_IR, unless they are listed. The filesystem backend only keeps the name.',
  objects:
    '`s3d init` writes `inline = "4KiB"` for [small objects](../concepts.md#small-objects). A Content-Type is guessed from the first 4 KiB or the extension; otherwise it is `binary/octet-stream`. Uploads, parts and copies above `max_object_size` get EntityTooLarge, and a multipart upload gets it at its completion.\n\nA stripe has K blocks, each rounded down to 4 KiB and at most 2 MiB. Automatic blocks have 256 KiB, or 512 KiB in large objects if the memory budget is above 1 GiB. Smaller stripes take less memory per request and more CPU time. The filesystem backend has no stripes.',
  metadata:
    'With [PostgreSQL](../deploy/postgres.md), the config has no `[[db]]`. `path` holds `state/` and `users/` of the filesystem backend, and the directories of `[[db]]`; for an existing store, stop s3d and move these first. Each database has both caches, and neither can be stale.',
  admin:
    'The token file has mode 0600 and at least 16 characters. `Authorization: Bearer TOKEN` then reads `/metrics` of gateways and databases, and nothing else. SIGHUP reads the file again.',
  'minio.host_disks':
    'The disks of [a MinIO on several hosts](minio-disks.md#several-hosts). Each host reads its own for the others.',
  minio: 'For those who come from MinIO. `s3d server` sets these keys by itself.',
  apply: 'Buckets, users and keys [as a file declares them](../use/declare.md#at-the-start).',
  discovery:
    '[Seeds](../deploy/topology.md#seeds), from which a host learns the database replicas. A config with seeds never founds a cluster.',
  cluster: '`s3d certs` makes [the secret](../deploy/security.md#certificates-and-secrets).',
  transport: '[Transports](../deploy/network.md#transports). `auto` is HTTP/3 with `tls` as the fallback.',
  encryption:
    "[Encryption](../deploy/security.md#encryption). Give `key_file` or `key_command`. With `at_rest = false`, the keys serve only clients that ask for encryption. Set `customer_keys_over_http` only behind a proxy that speaks TLS and isn't in `[proxy] trusted`.",
  compression:
    '[Compression](../use/buckets.md#compression) works in frames of 128 KiB, where it saves a sixteenth or more.',
  'compression.rules': 'Other algorithms for some buckets or storage classes.',
  cache:
    "[The cache](../use/buckets.md#cache). Threads divide `size` among them, and Redis also works with `size = 0`. Reads don't extend `ttl`. The default and limit of `location_ttl` is half of `[gc] delay`; the filesystem backend has no limit.",
  integrity: '[Verifying whole objects](../operate/maintain.md#verifying-whole-objects).',
  repair:
    '[Repair and rebalancing](../operate/maintain.md#repair-scrubbing-and-rebalancing). [Rates](../operate/maintain.md#rates) explains `auto`, here and in `[compaction]` and `[scrub]`.',
  lifecycle: '[Lifecycle rules](../use/buckets.md#lifecycle-rules) need no settings.',
  gc: 'Garbage collection of [deleted content](../concepts.md#deleted-content), which is freed before `delay` while space is scarce.\n\n`keep_for_backup` is a share of all disks with content, or a size. The oldest content goes first. Nothing is kept before the first backup, or while less than a tenth of such a disk is free. Content in tiers and the [old copies of moved objects](jobs.md#transitions) are never freed early.\n\nBy default, deleted content is searched for every tenth of `delay` (5 s to a minute), and segments to compact every 10 s. With less than 2 GiB free, that is every 2 s, and `ratio` is at most 0.1, or 0.04 while the node refuses writes.',
  compaction: 'Compaction returns the space of deleted shards. With less than 2 GiB free, it has no limit.',
  scrub:
    '[Scrubbing](../operate/maintain.md#repair-scrubbing-and-rebalancing) verifies all that a shard node stores, or the content files of the filesystem backend.',
  archive:
    "The copy of the metadata's log for [point-in-time recovery](../operate/backup.md#point-in-time-recovery). If all replicas are lost, about the last `interval` is lost. A shorter `base_interval` takes more space and shortens a restore.",
  disks: 'The disks that the console may [add](disk-changes.md#who-may-choose-a-path).',
  'disks.joining': 'One table for each new folder on the line of `s3d server`.',
  backup: '[Scheduled backups](scheduled-backups.md) of the metadata.',
  tracing: '[OpenTelemetry traces](../operate/monitor.md#opentelemetry-traces).',
  notifications:
    'Destinations for [events](../use/buckets.md#events). With `tls://`, nothing is sent to NATS without TLS; with `nats://`, TLS is used if the server offers it. [Brokers](brokers.md) explains the other kinds. Their files are read for each new connection.',
  events: 'The queue of [events](../use/buckets.md#events). `s3d:s3` is for receivers that expect that name.',
  db: "One table for each database replica, with an odd number of voters. Without `[[db]]`, a process that runs all nodes starts a database of its own on 127.0.0.1:6660, or as far from there as `-port` is from `port`. `require_mark` protects against [a disk that isn't mounted](../operate/disks.md#marks).",
  nodes:
    "One table for each shard node of a new cluster. Later, [`s3d admin node`](../operate/maintain.md#shard-nodes) changes the members, their [weights](../deploy/topology.md#weights-and-even-filling) and their [failure domains](../deploy/topology.md#failure-domains). Zones and racks have names of 1 to 63 letters, digits, `.`, `_` and `-`. All nodes have a level or none, and those of a host have the same. `require_mark` protects against [a disk that isn't mounted](../operate/disks.md#marks).",
  buckets:
    'Buckets of the filesystem backend, for example to [serve a directory](../use/buckets.md#serving-a-directory).',
  auth: 'Access keys. More [users and keys](../use/access.md#users-and-keys) can be made while s3d runs.',
  'auth.policy':
    'What the key may do, usually written as `policy = [{ bucket = "photos", actions = ["s3:GetObject"] }]`. Without a policy, it may do everything in its account.',
  audit_webhooks: 'Receivers of [an entry for each request](minio-services.md#audit-webhooks).',
  oidc: 'Providers for [the company login and for Kubernetes](../use/sign-in.md). Files are read again when they are needed, so they can be replaced while s3d runs. A gateway or shard node does not start without a variable that the config names.',
  'oidc.rules': 'A person gets the rights of all rules that match.',
  ldap: 'The directory for [sign-in by LDAP](../use/sign-in.md#ldap).',
  'ldap.rules': 'A person gets the rights of all rules that match.',
};

interface Key {
  readonly name: string;
  readonly schema: z.ZodType;
  /** The `type` of the tables that have this key, if not all do. */
  readonly only?: readonly string[];
}

interface Table {
  readonly path: string;
  readonly isRepeated: boolean;
  readonly keys: readonly Key[];
}

/** Returns a schema without what makes it optional, gives it a default, or prepares its input. */
function bare(schema: z.ZodType): z.ZodType {
  if ('innerType' in schema.def) return bare(schema.def.innerType as z.ZodType);
  const isPrepared = schema instanceof z.ZodPipe && schema.in instanceof z.ZodTransform;
  return isPrepared ? bare(schema.out as z.ZodType) : schema;
}

/** Returns the keys of a table or of a list of tables, and undefined for any other value. */
function keysOf(schema: z.ZodType): Key[] | undefined {
  const inner = bare(schema);
  if (inner instanceof z.ZodArray) return keysOf(inner.element as z.ZodType);
  if (inner instanceof z.ZodObject)
    return Object.entries<z.ZodType>(inner.shape).map(([name, one]) => ({ name, schema: one }));
  if (!(inner instanceof z.ZodUnion)) return undefined;
  const keys = (inner.options as z.ZodObject[]).flatMap((option) => {
    const only = (option.shape['type'] as z.ZodLiteral<string>).value;
    return (keysOf(option) ?? []).map((key) => ({ ...key, only }));
  });
  const groups = Map.groupBy(keys, ({ name, schema: one }) => `${name} ${one.description}`);
  return [...groups.values()].map((same): Key => {
    const { name, schema: first } = same[0]!;
    const only = same.map((key) => key.only);
    if (same.length < inner.options.length) return { name, schema: first, only };
    return { name, schema: name === 'type' ? z.enum(only).describe(first.description ?? '') : first };
  });
}

function tablesOf(schema: z.ZodType, path = ''): Table[] {
  const keys = keysOf(schema);
  if (keys === undefined) return [];
  const isRepeated = bare(schema) instanceof z.ZodArray;
  return [
    { path, isRepeated, keys: keys.filter((key) => keysOf(key.schema) === undefined) },
    ...keys.flatMap((key) => tablesOf(key.schema, path === '' ? key.name : `${path}.${key.name}`)),
  ];
}

function valuesOf(schema: z.ZodType): string {
  const inner = bare(schema);
  if (inner instanceof z.ZodEnum) return inner.options.map((option) => `\`${option}\``).join(', ');
  if (inner instanceof z.ZodLiteral) return `\`"${String(inner.value)}"\``;
  if (inner instanceof z.ZodBoolean) return '`true`, `false`';
  if (inner instanceof z.ZodArray)
    return inner.element instanceof z.ZodEnum ? `list of ${valuesOf(inner.element)}` : 'list';
  if (inner instanceof z.ZodNumber)
    return inner.maxValue === Number.MAX_SAFE_INTEGER ? 'integer' : `${inner.minValue} to ${inner.maxValue}`;
  if (!(inner instanceof z.ZodPipe)) return 'text';
  // Sizes, rates and durations state their range only in their refusals.
  const issues = ['0ms', '0B/s', '999GiB'].flatMap((text) => inner.safeParse(text).error?.issues ?? []);
  const { message } = issues.find(({ code }) => code === 'custom') ?? issues[0]!;
  return message.replace('expected ', '').replaceAll('"', '`');
}

const sizes = Object.entries({ GiB: 1024 ** 3, MiB: 1024 ** 2, KiB: 1024 });
const units = [
  ...sizes,
  ...sizes.map(([unit, factor]) => [`${unit}/s`, factor] as const),
  ...Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 }),
];

/** Returns the default as it is written in a file. */
function defaultOf(schema: z.ZodType): string {
  if (schema instanceof z.ZodPrefault) return `\`${String(schema.def.defaultValue)}\``;
  const { success, data } = schema.safeParse(undefined);
  if (!success) return 'required';
  if (data === undefined || data === '' || (Array.isArray(data) && data.length === 0)) return '';
  const withUnit = units
    .filter(([, factor]) => typeof data === 'number' && data > 0 && data % factor === 0)
    .map(([unit, factor]) => `${Number(data) / factor}${unit}`)
    .find((text) => schema.safeParse(text).data === data);
  return `\`${withUnit ?? (typeof data === 'string' ? data : JSON.stringify(data))}\``;
}

function section({ path, isRepeated, keys }: Table): string {
  const live = (key: string): string => (key in runtimeKeys ? ' *live*' : '');
  const rows = keys.map(({ name, schema, only }) => {
    const meaning = `${only === undefined ? '' : `For \`${only.join('`, `')}\`: `}${schema.description ?? ''}`;
    return `| \`${name}\`${live(`${path}.${name}`)} | ${valuesOf(schema)} | ${defaultOf(schema)} | ${meaning} |\n`;
  });
  const heading = path === '' ? 'Top level' : isRepeated ? `\`[[${path}]]\`` : `\`[${path}]\``;
  const header = '| key | values | default | meaning |\n|---|---|---|---|\n';
  return `\n## ${heading}\n\n${tableNotes[path] ?? ''}${live(path)}\n\n${header}${rows.join('')}`;
}

const tables = tablesOf(configSchema);

test('every key of the config has a description, and every table a note', () => {
  const undescribed = tables.flatMap(({ path, keys }) =>
    keys.filter(({ schema }) => (schema.description ?? '') === '').map(({ name }) => `${path}.${name}`),
  );
  expect(undescribed).toEqual([]);
  expect(Object.keys(tableNotes).sort()).toEqual(tables.map(({ path }) => path).sort());
});

test('the reference of the config is up to date', async () => {
  await expect(introduction + tables.map(section).join('')).toMatchFileSnapshot(
    '../../docs/reference/configuration.md',
  );
});

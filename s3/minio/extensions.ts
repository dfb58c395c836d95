/** MinIO's own headers and parameters. In either dialect, one that asks for a change or a filter is obeyed or gets 501. */
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import type { Operation } from '../operation.ts';
import { isSnowball, snowballHeader } from '../request/snowball.ts';
import { veeamFile } from './veeam.ts';

/** Returns whether a request may go on with this value. */
type Rule = (call: Call, value: string) => boolean;

const obeyed: Rule = () => true;
/** The answer is right whether or not the server knows the name. */
const hint: Rule = () => true;
const missing: Rule = () => false;
const onlyInReads: Rule = ({ method }) => method === 'GET' || method === 'HEAD';
const missingSwitch: Rule = (call, value) => value === 'false' || onlyInReads(call, value);
/** MinIO's jobs describe their source to every kind of store. See `copiesFromMinio` in the table of dialects. */
const ofSource: Rule = (call, value) =>
  call.headers.has('x-minio-source-replication-request') || onlyInReads(call, value);

/**
 * A write with any other `x-minio-` header is refused, such as `x-minio-meta-*` or the sealed keys of a replica. Appends
 * are refused in `request/unsupported.ts`, and the field `x-minio-fanout-list` belongs to forms.
 */
const headerRules: ReadonlyMap<string, Rule> = new Map([
  ['x-minio-force-delete', obeyed],
  ['x-minio-force-create', obeyed],
  [snowballHeader, (call) => !isSnowball(call) || call.services.dialect().snowball],
  // It changes only reads of a path within an archive.
  [
    'x-minio-extract',
    (call, value) => value !== 'true' || !(call.key || (call.query.get('prefix') ?? '')).includes('.zip/'),
  ],
  ['x-minio-source-mtime', ofSource],
  ['x-minio-source-etag', ofSource],
  ['x-minio-source-replication-tagging-timestamp', ofSource],
  ['x-minio-source-replication-retention-timestamp', ofSource],
  ['x-minio-source-replication-legalhold-timestamp', ofSource],
  ['x-minio-replication-actual-object-size', ofSource],
  // Ignored, these would delete a version in place of adding a marker, and carry out a dry run.
  ['x-minio-source-deletemarker', missingSwitch],
  ['x-minio-source-deletemarker-delete', missingSwitch],
  ['x-minio-source-replication-check', missingSwitch],
  ['x-minio-source-replication-request', hint],
  ['x-minio-source-proxy-request', hint],
  ['x-minio-check-replication-ready', hint],
  ['x-minio-deployment-id', hint],
  // The content would travel outside the request, whose body is empty.
  ['x-amz-rdma-token', missing],
]);

/** `routes.ts` refuses `select`, and `versionId` in an upload. */
const parameterRules: ReadonlyMap<string, Rule> = new Map([
  ['metadata', obeyed],
  ['unsorted', hint],
  ['withUpdatedAt', hint],
  ['lambdaArn', missing],
  // Without an operation of their own, these would list, create or delete the bucket.
  ...[
    'events',
    'replication-metrics',
    'replication-check',
    'replication-reset',
    'replication-reset-status',
    'replication-reset-cancel',
    'minio-inventory',
    'qos',
    'qos-metrics',
  ].map((name): [string, Rule] => [
    name,
    ({ operation }) => !/^(?:List(?:Objects|Buckets)|(?:Create|Delete)Bucket)$/.test(operation),
  ]),
]);

/** @throws S3Error NotImplemented, naming the header or parameter. */
export function refuseMissingExtensions(call: Call): void {
  if (call.method === 'OPTIONS' || call.operation === 'WebsiteGetObject') return;
  for (const name of call.headers.map.keys()) {
    const rule = headerRules.get(name) ?? (name.startsWith('x-minio-') ? onlyInReads : undefined);
    const value = rule && call.headers.get(name);
    if (value !== undefined && rule?.(call, value) === false) throw notHere(name, 'Header');
  }
  for (const [name, value] of call.query.entries())
    if (parameterRules.get(name)?.(call, value) === false) throw notHere(name, 'Parameter');
}

function notHere(name: string, kind: 'Header' | 'Parameter'): S3Error {
  const message =
    name === snowballHeader
      ? 'Only a store with the dialect minio unpacks archives.'
      : `s3d doesn't support MinIO's ${name} in this request.`;
  return new S3Error('NotImplemented', message, { [kind]: name });
}

/** Returns what answers the request in place of S3's operation, if anything does. */
export function extensionOf(call: Call): Operation['handle'] | undefined {
  if (isSnowball(call))
    return () => import('./snowball/unpack.ts').then(({ unpackArchive }) => unpackArchive(call));
  return veeamFile(call);
}

/**
 * MinIO's form of the replication document. It has no `Role`: each destination is the ARN of a remote target, which here
 * names a remote and one of its buckets. What is stored is the same for both forms.
 */
import { s3Arn } from '../../auth/policy/own_rights.ts';
import type {
  ReplicationConfiguration,
  ReplicationRule,
  Route,
} from '../../backend/replication_configuration.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { readXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { readReplicationConfiguration } from './read_configuration.ts';
import { remoteArn, ruleXml } from './write_configuration.ts';

type Target = Pick<Route, 'remote' | 'destination'>;

export function targetArn({ remote, destination }: Target): string {
  return `arn:minio:replication::${remote}:${destination}`;
}

/** Returns undefined if the text is no ARN of a remote target. */
export function readTargetArn(arn: string): Target | undefined {
  const [, remote, destination] = /^arn:minio:replication:[\w.-]*:([\w.-]{1,63}):([\w.-]+)$/.exec(arn) ?? [];
  return remote === undefined || destination === undefined ? undefined : { remote, destination };
}

/** Returns how the names of the remotes begin that MinIO's admin API makes for a bucket. 12 hex digits follow. */
export function targetRemotePrefix(bucket: string): string {
  return `mc-${bucket.slice(0, 40)}-`;
}

export function isTargetRemoteOf(bucket: string, remote: string): boolean {
  return remote.replace(/[0-9a-f]{12}$/, '') === targetRemotePrefix(bucket) && !remote.endsWith('-');
}

export function hasMinioForm(document: XmlElement): boolean {
  return document.all('Rule').some((rule) => arnOf(rule).startsWith('arn:minio:'));
}

/**
 * Parses a document by rewriting it to S3's form, so that it passes the same checks.
 * @throws as `readReplicationConfiguration`
 */
export function readMinioForm(document: XmlElement): ReplicationConfiguration {
  const role = document.text('Role')?.trim() ?? '';
  if (role !== '') throw invalidArgument('Role', role, 'Role must be empty if rules name remote targets.');
  const rules = document.each('Rule', translateRule);
  const [remote = '', ...others] = new Set(rules.map((rule) => rule.remote));
  if (others.length > 0)
    throw new S3Error('NotImplemented', 'In s3d, all rules of a bucket replicate to the same remote.');
  const text = root('Rules', element('Role', remoteArn(remote)), ...rules.map(({ xml }) => xml));
  return readReplicationConfiguration(readXml(Buffer.from(text), 'Rules'));
}

function translateRule(rule: XmlElement): { remote: string; xml: string } {
  const arn = arnOf(rule);
  const target = readTargetArn(arn);
  if (target === undefined)
    throw invalidArgument('Bucket', arn, 'Invalid ARN: it must be arn:minio:replication::REMOTE:BUCKET.');
  const xml = parent(
    'Rule',
    rule.contentXml('Filter', 'Destination'),
    // MinIO's SDK writes every kind of condition, and leaves the unused ones empty.
    ...rule.all('Filter').map((filter) => parent('Filter', filter.contentXml(...emptyChildren(filter)))),
    ...rule
      .all('Destination')
      .map((to) =>
        parent('Destination', element('Bucket', s3Arn(target.destination)), to.contentXml('Bucket')),
      ),
  );
  return { remote: target.remote, xml };
}

/**
 * Takes the deletion of versions from new rules that have all of mc's defaults. Without `--replicate`, mc asks for
 * everything, so such a rule says nothing about what its user wants. A change to an existing rule does.
 * @returns `after` itself if no rule loses anything
 */
export function withoutUnaskedDeletions(
  after: ReplicationConfiguration,
  before: ReplicationConfiguration | undefined,
): ReplicationConfiguration {
  const known = new Set(before?.rules.map(({ id }) => id));
  const isUnasked = (rule: ReplicationRule): boolean =>
    !known.has(rule.id) &&
    [rule.deleteVersions, rule.deleteMarkers, rule.existingObjects, rule.replicaModifications].every(Boolean);
  if (!after.rules.some(isUnasked)) return after;
  const rules = after.rules.map((rule) => {
    const { deleteVersions: _, ...rest } = rule;
    return isUnasked(rule) ? rest : rule;
  });
  return { ...after, rules };
}

function arnOf(rule: XmlElement): string {
  return rule.all('Destination')[0]?.text('Bucket')?.trim() ?? '';
}

function emptyChildren(of: XmlElement): string[] {
  return of.names.filter((name) => of.all(name).every((child) => child.contentXml() === ''));
}

/** Gives rules the KMS key that they had. mc doesn't know that element, and loses it when it edits any rule. */
export function withKeptKeys(
  after: ReplicationConfiguration,
  before: ReplicationConfiguration | undefined,
): ReplicationConfiguration {
  if (before?.remote !== after.remote) return after;
  const known = new Map(before.rules.map((rule) => [rule.id, rule]));
  const rules = after.rules.map((rule) => {
    const { destination, kmsKeyId } = known.get(rule.id) ?? {};
    return destination === rule.destination && kmsKeyId !== undefined ? { kmsKeyId, ...rule } : rule;
  });
  return { ...after, rules };
}

/** Returns the document with every switch written out, because MinIO's SDK sends back an absent one with an empty status. */
export function minioFormXml({ remote, rules }: ReplicationConfiguration): string {
  const written = rules.map((rule, at) =>
    ruleXml(
      { priority: at, existingObjects: false, replicaModifications: false, deleteVersions: false, ...rule },
      targetArn({ remote, ...rule }),
    ),
  );
  return root('ReplicationConfiguration', ...written, element('Role', ''));
}

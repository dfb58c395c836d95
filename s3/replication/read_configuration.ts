import { randomUUID } from 'node:crypto';
import type {
  ReplicationConfiguration,
  ReplicationRule,
  RuleSpelling,
} from '../../backend/replication_configuration.ts';
import { given } from '../../base/given.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { maxObjectTags, readTagSet } from '../request/tags.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';

const maxRules = 1000;
/** As in S3. Each destination adds a queue entry to the batch of a write. */
const maxDestinations = 28;
const maxIdLength = 255;
const maxPrefixBytes = 1024;
const maxPriority = 2 ** 31 - 1;

/**
 * Parses a `<ReplicationConfiguration>`.
 * @throws S3Error MalformedXML, InvalidArgument, InvalidRequest, InvalidTag, NotImplemented
 */
export function readReplicationConfiguration(document: XmlElement): ReplicationConfiguration {
  const role = document.requiredText('Role').trim();
  // Terraform's provider takes only ARNs of AWS's partitions.
  const remote = /^arn:(?:s3d|aws):remote:::([\w.-]{1,63})$/.exec(role)?.[1];
  if (remote === undefined) {
    throw invalidArgument(
      'Role',
      role,
      "Role must be arn:s3d:remote:::NAME or arn:aws:remote:::NAME, with a name from 's3d admin remote list'.",
    );
  }
  const count = document.all('Rule').length;
  if (count === 0 || count > maxRules) throw malformedXml(`it must have 1 to ${maxRules} rules`);
  const rules = document.each('Rule', readRule);
  checkTogether(rules);
  return { remote, rules, ...(role.startsWith('arn:aws:') && { hasAwsArn: true }) };
}

function checkTogether(rules: readonly ReplicationRule[]): void {
  const distinct = (field: keyof ReplicationRule): number => new Set(rules.map((rule) => rule[field])).size;
  if (distinct('id') < rules.length) throw new S3Error('InvalidArgument', 'Rule Id must be unique.');
  if (distinct('destination') > maxDestinations)
    refuse(`The rules can name at most ${maxDestinations} destination buckets.`);
  const older = rules.filter(({ priority }) => priority === undefined);
  if (older.length === 0) {
    if (distinct('priority') < rules.length) refuse('Found duplicate priority.');
    return;
  }
  if (older.length < rules.length) refuse('Either all rules have a Filter, or none.');
  if (distinct('destination') > 1) refuse('Rules without a Filter must have the same destination bucket.');
  const prefixes = rules.map(({ prefix }) => prefix).sort();
  if (prefixes.some((prefix, at) => prefixes[at + 1]?.startsWith(prefix))) {
    refuse('Found overlapping prefixes, which only rules with a Filter and a Priority can have.');
  }
}

function readRule(rule: XmlElement): ReplicationRule {
  const id = rule.text('ID') ?? '';
  if (id.length > maxIdLength)
    throw new S3Error('InvalidArgument', `ID length should not exceed allowed limit of ${maxIdLength}`);
  const [criteria] = rule.all('SourceSelectionCriteria');
  const withKms = statusOf(criteria, 'SseKmsEncryptedObjects');
  if (withKms === false) unsupported('SseKmsEncryptedObjects', 'Objects with SSE-KMS are always replicated.');
  const destination = readDestination(rule);
  if ((withKms === undefined) !== (destination.kmsKeyId === undefined)) {
    refuse('SseKmsEncryptedObjects and ReplicaKmsKeyID must be specified together.');
  }
  return {
    id: id === '' ? randomUUID() : id,
    isEnabled: isEnabled(rule),
    ...readSelection(rule),
    ...destination,
    ...(statusOf(rule, 'DeleteReplication') === true && { deleteVersions: true }),
    ...given({
      existingObjects: statusOf(rule, 'ExistingObjectReplication'),
      replicaModifications: statusOf(criteria, 'ReplicaModifications'),
      spelling: readSpelling(rule),
    }),
  };
}

function readSelection(
  rule: XmlElement,
): Pick<ReplicationRule, 'prefix' | 'tags' | 'priority' | 'deleteMarkers'> {
  const [filter] = rule.all('Filter');
  const priority = rule.text('Priority')?.trim();
  const deleteMarkers = statusOf(rule, 'DeleteMarkerReplication');
  if (filter === undefined) {
    if (priority !== undefined || deleteMarkers !== undefined)
      refuse('Priority and DeleteMarkerReplication can only be used in a rule with a Filter.');
    return { prefix: readPrefix(rule), tags: [], deleteMarkers: true };
  }
  if (rule.names.includes('Prefix')) throw malformedXml('a rule has either a Prefix or a Filter');
  if (filter.names.length > 1) throw malformedXml('a Filter has only one of Prefix, Tag and And');
  if (priority === undefined) refuse('Priority must be specified in a rule with a Filter.');
  if (deleteMarkers === undefined)
    refuse('DeleteMarkerReplication must be specified in a rule with a Filter.');
  if (!/^\d{1,10}$/.test(priority) || Number(priority) > maxPriority)
    refuse(`Priority must be between 0 and ${maxPriority}.`);
  const [conditions = filter] = filter.all('And');
  const tags = [...readTagSet(conditions, { maxTags: maxObjectTags })];
  if (deleteMarkers && tags.length > 0)
    refuse('Delete marker replication is not supported if any Tag filter is specified.');
  return { priority: Number(priority), prefix: readPrefix(conditions), tags, deleteMarkers };
}

function readSpelling(rule: XmlElement): RuleSpelling | undefined {
  const [filter] = rule.all('Filter');
  const and = filter?.all('And')[0];
  const [destination] = rule.all('Destination');
  const spelling: RuleSpelling = {
    ...(and !== undefined &&
      and.texts('Prefix').length + and.all('Tag').length < 2 && { hasNeedlessAnd: true }),
    ...((and ?? filter)?.text('Prefix') === '' && { hasEmptyPrefix: true }),
    ...given({
      disabledMetrics: readMinutes(destination?.all('Metrics')[0], 'EventThreshold'),
      disabledTime: readMinutes(destination?.all('ReplicationTime')[0], 'Time'),
    }),
  };
  return Object.keys(spelling).length === 0 ? undefined : spelling;
}

function readMinutes(option: XmlElement | undefined, child: string): RuleSpelling['disabledTime'] {
  if (option === undefined) return undefined;
  const text = option.all(child)[0]?.text('Minutes')?.trim() ?? '';
  return /^\d{1,9}$/.test(text) ? { minutes: Number(text) } : {};
}

function readPrefix(parent: XmlElement): string {
  const prefix = parent.text('Prefix') ?? '';
  if (Buffer.byteLength(prefix) > maxPrefixBytes)
    refuse(`A prefix can have at most ${maxPrefixBytes} bytes.`);
  return prefix;
}

function readDestination(
  rule: XmlElement,
): Pick<ReplicationRule, 'destination' | 'storageClass' | 'kmsKeyId'> {
  const [element] = rule.all('Destination');
  if (element === undefined) throw malformedXml('a rule needs a Destination');
  for (const name of ['Account', 'AccessControlTranslation']) {
    if (element.names.includes(name))
      unsupported(name, "The remote's key and the destination bucket decide who owns replicas.");
  }
  for (const name of ['Metrics', 'ReplicationTime']) {
    if (statusOf(element, name) === true)
      unsupported(name, 'Every rule has metrics and events, without a threshold.');
  }
  const arn = element.requiredText('Bucket').trim();
  const destination = /^arn:aws[a-z-]{0,16}:s3:::([A-Za-z0-9][\w.-]{0,254})$/.exec(arn)?.[1];
  if (destination === undefined)
    throw invalidArgument('Bucket', arn, 'Invalid bucket ARN: it must be arn:aws:s3:::BUCKET.');
  return {
    destination,
    ...given({
      storageClass: headerValueOf(element, 'StorageClass'),
      kmsKeyId: headerValueOf(element.all('EncryptionConfiguration')[0], 'ReplicaKmsKeyID'),
    }),
  };
}

/** Reads a name that only the remote can check, and that is sent to it in a header. */
function headerValueOf(parent: XmlElement | undefined, name: string): string | undefined {
  const text = parent?.text(name)?.trim();
  if (text === undefined || /^[!-~]{1,2048}$/.test(text)) return text;
  throw malformedXml(`${name} must have 1 to 2048 visible ASCII characters`);
}

/** Returns whether a child is enabled, or undefined if it is absent. */
function statusOf(parent: XmlElement | undefined, name: string): boolean | undefined {
  const child = parent?.all(name)[0];
  return child && isEnabled(child);
}

function isEnabled(element: XmlElement): boolean {
  return element.choice('Status', ['Enabled', 'Disabled']) === 'Enabled';
}

function refuse(message: string): never {
  throw new S3Error('InvalidRequest', message);
}

function unsupported(element: string, why: string): never {
  throw new S3Error('NotImplemented', `${why} Leave out ${element}.`, { Element: element });
}

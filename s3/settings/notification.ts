import { randomUUID } from 'node:crypto';
import {
  brokerTypes,
  destinationOfArn,
  findDestination,
  isForeignEvent,
  isKnownEvent,
  notificationRulesOf,
  rulesOverlap,
  type NotificationKind,
  type NotificationRule,
} from '../../backend/notifications/configuration.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import type { Services } from '../exchange.ts';
import type { Elements } from '../xml/documents.ts';
import { malformedXml, readXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { onlyReported, withIds } from './decisions.ts';
import { documentSetting } from './operations.ts';
import { isMinioEvent } from '../../backend/notifications/minio_rules.ts';

const maxRules = 100;
const maxIdLength = 255;
const maxFilterBytes = 1024;

/** XML element names for the rules of S3's three kinds of destination. */
const kinds: readonly { readonly kind: NotificationKind; readonly rule: string; readonly arn: string }[] = [
  { kind: 'topic', rule: 'TopicConfiguration', arn: 'Topic' },
  { kind: 'queue', rule: 'QueueConfiguration', arn: 'Queue' },
  { kind: 'function', rule: 'CloudFunctionConfiguration', arn: 'CloudFunction' },
];

const ruleElements: Elements = {
  Id: 'text',
  'Event*': 'text',
  Filter: { S3Key: { 'FilterRule*': { Name: 'text', Value: 'text' } } },
};

export const notification = documentSetting({
  name: 'notification',
  subresource: 'notification',
  get: ['GetBucketNotificationConfiguration', 's3:GetBucketNotification'],
  put: ['PutBucketNotificationConfiguration', 's3:PutBucketNotification'],
  digestRequired: false,
  read: (document, call) => readNotificationConfiguration(document, call.services),
  write: notificationXml,
  absent: () => root('NotificationConfiguration'),
  document: {
    root: 'NotificationConfiguration',
    elements: {
      'TopicConfiguration*': { ...ruleElements, Topic: 'text' },
      'QueueConfiguration*': { ...ruleElements, Queue: 'text' },
      'CloudFunctionConfiguration*': { ...ruleElements, CloudFunction: 'text' },
      EventBridgeConfiguration: {},
    },
  },
  apply: { key: 'events', prepare: withIds('Id') },
  migration: { ...onlyReported('NotificationConfiguration'), fromDisks },
  export: { leftOut: 'notifications', inUse: /<Event>/ },
  pair: { protects: false },
});

/**
 * Parses the configuration. Returns undefined if it has no rules.
 * @throws S3Error MalformedXML, InvalidArgument, NotImplemented
 */
function readNotificationConfiguration(
  document: XmlElement,
  { notifications: destinations, dialect }: Services,
): string | undefined {
  const eventBridge = 'EventBridgeConfiguration';
  if (document.names.includes(eventBridge)) throw new S3Error('NotImplemented', '', { Element: eventBridge });
  const rules = kinds.flatMap(({ kind, rule, arn }) =>
    document.each(rule, (child) => readRule(child, { kind, arn, forMinio: dialect().minioEventRules })),
  );
  if (rules.length > maxRules) throw malformedXml(`it can have at most ${maxRules} rules`);
  // MinIO's rules may overlap, and mc gives them all an empty ID.
  const strict = rules.filter(({ isMinio }) => isMinio !== true);
  if (new Set(strict.map(({ id }) => id)).size < strict.length) {
    throw new S3Error('InvalidArgument', 'Same ID used for multiple configurations. IDs must be unique.');
  }
  for (const rule of rules) checkDestination(rule, destinations);
  for (const [at, rule] of strict.entries()) {
    if (strict.slice(at + 1).some((other) => rulesOverlap(rule, other))) {
      throw new S3Error(
        'InvalidArgument',
        'Configurations overlap. Configurations on the same bucket cannot share a common event type.',
      );
    }
  }
  // `mc event add --ignore-existing` sends a rule again, and `mc event rm` would remove only one of the two.
  const distinct = new Map(rules.map((rule) => [JSON.stringify(rule), rule]));
  return rules.length === 0 ? undefined : JSON.stringify([...distinct.values()]);
}

/** Keeps a rule also if its destination is missing. Then `health` warns, and adding the destination is enough. */
function fromDisks(text: string): string | undefined {
  const rules = readXml(Buffer.from(text), 'NotificationConfiguration').each('QueueConfiguration', (child) =>
    readRule(child, { kind: 'queue', arn: 'Queue', forMinio: true }),
  );
  return rules.length === 0 ? undefined : JSON.stringify(rules);
}

function checkDestination(rule: NotificationRule, destinations: Services['notifications']): void {
  if (findDestination(rule, destinations) !== undefined) return;
  throw invalidArgument(
    'Arn',
    rule.arn,
    'Unable to validate the following destination configurations: the ARN names no [[notifications]] of this store.',
  );
}

function readRule(
  child: XmlElement,
  options: { readonly kind: NotificationKind; readonly arn: string; readonly forMinio: boolean },
): NotificationRule {
  const arn = child.requiredText(options.arn).trim();
  // Earlier releases have accepted such an ARN for a broker, with the meaning of S3.
  const isMinio =
    arn.startsWith('arn:minio:') &&
    (options.forMinio || !brokerTypes.includes(destinationOfArn(arn)?.type ?? ''));
  const id = child.text('Id') ?? (isMinio ? '' : randomUUID());
  const events = child.texts('Event');
  if (events.length === 0) throw malformedXml('a rule needs an Event');
  if (id.length > maxIdLength) throw malformedXml(`an Id can have at most ${maxIdLength} characters`);
  for (const event of events) {
    if (isKnownEvent(event) || (isMinio && isMinioEvent(event))) continue;
    if (isForeignEvent(event)) throw new S3Error('NotImplemented', '', { Event: event });
    throw invalidArgument('Event', event, `The event '${event}' is not supported for notifications`);
  }
  return {
    id,
    kind: options.kind,
    arn,
    events,
    ...readFilter(child),
    ...(isMinio && { isMinio }),
  };
}

/** Parses a rule's filter: at most one prefix and one suffix. */
function readFilter(child: XmlElement): Pick<NotificationRule, 'prefix' | 'suffix' | 'filterNames'> {
  const found = new Map<string, string>();
  const rules = child
    .all('Filter')
    .flatMap((filter) => filter.all('S3Key'))
    .flatMap((key) => key.all('FilterRule'));
  for (const rule of rules) {
    const name = rule.requiredText('Name').toLowerCase();
    const value = rule.text('Value') ?? '';
    if (name !== 'prefix' && name !== 'suffix') {
      throw invalidArgument('FilterRule.Name', name, 'filter rule name must be either prefix or suffix');
    }
    if (found.has(name)) {
      throw new S3Error('InvalidArgument', `Cannot specify more than one ${name} rule in a filter.`);
    }
    if (Buffer.byteLength(value) > maxFilterBytes) {
      throw new S3Error('InvalidArgument', 'Size of filter rule value cannot exceed 1024 bytes in UTF-8');
    }
    found.set(name, value);
  }
  const filterNames = rules.map((rule) => rule.requiredText('Name'));
  return { prefix: found.get('prefix') ?? '', suffix: found.get('suffix') ?? '', filterNames };
}

function notificationXml(setting: string): string {
  const rules = notificationRulesOf(setting).map((rule) => {
    const names = kinds.find(({ kind }) => kind === rule.kind) ?? kinds[0];
    const { filterNames = (['prefix', 'suffix'] as const).filter((name) => rule[name] !== '') } = rule;
    const filters = filterNames.map((name) => {
      const value = name.toLowerCase() === 'prefix' ? rule.prefix : rule.suffix;
      return parent('FilterRule', element('Name', name), element('Value', value));
    });
    return parent(
      names?.rule ?? '',
      element('Id', rule.id),
      element(names?.arn ?? '', rule.arn),
      ...rule.events.map((event) => element('Event', event)),
      filters.length === 0 ? '' : parent('Filter', parent('S3Key', ...filters)),
    );
  });
  return root('NotificationConfiguration', ...rules);
}

import type { VNode } from 'preact';
import type { EventTargets } from '../../admin/account/offers_api.ts';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { hrefOf } from '../ui/route.ts';
import { Checks, Choice, Each, inside, Text, type At } from './fields.tsx';
import { Input, type Options } from './inputs.tsx';
import { xmlSetting, type FormProps } from './setting.tsx';
import { childrenOf, element, textAt, type Xml } from '../api/xml.ts';

/** S3 has three names for a rule. The element with its destination has the same name without `Configuration`. */
const ruleNames = ['QueueConfiguration', 'TopicConfiguration', 'CloudFunctionConfiguration'];
const arnName = (rule: Xml): string => rule.name.replace('Configuration', '');

const kinds: Options = [
  ['s3:ObjectCreated:*', 'An object is created in any way'],
  ['s3:ObjectRemoved:*', 'A client deletes in any way'],
  ['s3:LifecycleExpiration:*', 'A lifecycle rule deletes in any way'],
  ['s3:ObjectCreated:Put', 'An object is uploaded (Put)'],
  ['s3:ObjectCreated:Post', 'An object is uploaded by a form (Post)'],
  ['s3:ObjectCreated:CompleteMultipartUpload', 'An upload in parts is completed'],
  ['s3:ObjectCreated:Copy', 'An object is copied'],
  ['s3:ObjectRemoved:Delete', 'A client deletes for good'],
  ['s3:ObjectRemoved:DeleteMarkerCreated', 'A client adds a delete marker'],
  ['s3:LifecycleExpiration:Delete', 'A lifecycle rule deletes for good'],
  ['s3:LifecycleExpiration:DeleteMarkerCreated', 'A lifecycle rule adds a delete marker'],
  ['s3:Replication:OperationCompletedReplication', 'A version is replicated'],
  ['s3:Replication:OperationFailedReplication', 'The replication of a version fails'],
];

export const events = xmlSetting({
  title: 'Events',
  hint: 'Tells another program when objects are created or deleted.',
  rights: ['s3:GetBucketNotification', 's3:PutBucketNotification'],
  subresource: 'notification',
  root: 'NotificationConfiguration',
  removal: 'PUT',
  summary({ children }) {
    const names = new Set(children.map((rule) => textAt(rule, arnName(rule)).split(':')[4]));
    return children.length === 0
      ? 'None are sent'
      : `${counted(children.length, 'rule')}, sent to ${[...names].join(', ')}`;
  },
  Fields: EventFields,
});

function EventFields(at: FormProps<Xml>): VNode {
  const { session, bucket } = at.target;
  const loaded = useLoaded(
    () => session.json<EventTargets>(`/account/buckets/${encodeURIComponent(bucket)}/event-targets`),
    [bucket],
  );
  return (
    <When loaded={loaded}>
      {({ targets }) => (
        <>
          {targets.length === 0 && (
            <p class="notice warn">
              This store has no destination for events yet.{' '}
              {session.person.admin ? (
                <a class="link" href={hrefOf('cluster/events')}>
                  Add a destination
                </a>
              ) : (
                'Ask an administrator to add one.'
              )}
            </p>
          )}
          {targets.length + at.value.children.length > 0 && (
            <Each
              at={at}
              noun="rule"
              names={ruleNames}
              fresh={element('QueueConfiguration', [
                element('Queue', targets[0]?.arn),
                element('Event', 's3:ObjectCreated:*'),
              ])}
            >
              {(rule) => (
                <>
                  <div class="pair">
                    <Choice
                      at={rule}
                      path={arnName(rule.value)}
                      label="Send to"
                      options={targets.map(({ arn, name, type }) => [arn, `${name} (${type})`])}
                    />
                    <Text at={rule} path="Id" label="Name" placeholder="Optional" />
                    <NameFilter at={rule} name="prefix" label="Only names that begin with" />
                    <NameFilter at={rule} name="suffix" label="Only names that end with" />
                  </div>
                  <Checks at={rule} name="Event" label="When" options={kinds} />
                </>
              )}
            </Each>
          )}
        </>
      )}
    </When>
  );
}

function NameFilter({
  at,
  name,
  label,
}: {
  readonly at: At;
  readonly name: string;
  readonly label: string;
}): VNode {
  const { value, onInput } = inside(at, 'Filter/S3Key');
  const own = childrenOf(value, 'FilterRule').find((rule) => textAt(rule, 'Name').toLowerCase() === name);
  const put = (text: string): void => {
    const next = text === '' ? [] : [element('FilterRule', [element('Name', name), element('Value', text)])];
    onInput(element(value.name, [...value.children.filter((child) => child !== own), ...next]));
  };
  return <Input label={label} placeholder={`Any ${name}`} value={textAt(own, 'Value')} onInput={put} />;
}

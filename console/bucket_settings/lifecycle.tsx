import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { counted } from '../ui/format.ts';
import { useJson, type Loaded } from '../ui/hooks.ts';
import { Name } from '../ui/parts.tsx';
import { Coverage } from './coverage.tsx';
import { Choice, Each, Either, Flag, inside, Tags, Text, type At } from './fields.tsx';
import { More } from './inputs.tsx';
import { LifecycleReview, RulePreview } from './lifecycle_preview.tsx';
import { describeRule } from './lifecycle_rule.ts';
import { conditionsOf, freshId, ruleStates, withConditions } from './rules.ts';
import { xmlSetting, type FormProps, type Target } from './setting.tsx';
import { Transitions, type StorageClasses } from './transitions.tsx';
import { element, find, formatXml, parseXml, textAt, withAt, type Xml } from '../api/xml.ts';

const root = 'LifecycleConfiguration';

export const lifecycle = xmlSetting({
  title: 'Lifecycle rules',
  hint: 'Delete objects by their age, or move them to another storage class. Rules apply to existing objects too. They run within a minute after you save them, and then after each midnight UTC.',
  rights: ['s3:GetLifecycleConfiguration', 's3:PutLifecycleConfiguration'],
  subresource: 'lifecycle',
  root,
  absent: 'NoSuchLifecycleConfiguration',
  removal: 'DELETE',
  headers: { 'x-amz-transition-default-minimum-object-size': 'unchanged' },
  summary({ children }) {
    const [first] = children;
    if (first === undefined) return 'No rules: nothing is deleted by age';
    return children.length === 1
      ? describeRule(first)
      : `${counted(children.length, 'rule')}. ${describeRule(first)}; …`;
  },
  Fields: LifecycleFields,
  review: (change) =>
    parseXml(change.after).children.length === 0 ? undefined : <LifecycleReview {...change} />,
});

function LifecycleFields(at: FormProps<Xml>): VNode {
  const classes = useJson<StorageClasses>(at.target.session, '/account/storage-classes');
  return (
    <Each at={at} noun="rule" fresh={freshRule(at.value)}>
      {(rule) => <RuleFields at={rule} target={at.target} classes={classes} />}
    </Each>
  );
}

function freshRule({ children }: Xml): Xml {
  return element('Rule', [freshId(children), element('Filter'), element('Status', 'Enabled')]);
}

function RuleFields(props: {
  readonly at: At;
  readonly target: Target;
  readonly classes: Loaded<StorageClasses>;
}): VNode {
  const { at, target } = props;
  const rule = at.value;
  const conditions: At = {
    value: conditionsOf(rule),
    onInput: (next) => at.onInput(withConditions(rule, next)),
  };
  const expiration = inside(at, 'Expiration');
  const has = (name: string): boolean => find(expiration.value, name) !== undefined;
  const old = inside(at, 'NoncurrentVersionExpiration');
  // Only some stores have this action. Its field must stay while it is empty for a moment.
  const [hadMarkerDays] = useState(find(rule, 'DelMarkerExpiration') !== undefined);
  const alone = formatXml(element(root, [withAt(rule, 'Status', element('Status', 'Enabled'))]));
  return (
    <>
      <div class="pair">
        <Text at={at} path="ID" label="Name" />
        <Choice at={at} path="Status" label="State" options={ruleStates} />
      </div>
      <Text
        at={conditions}
        path="Prefix"
        label="Only names that begin with (prefix)"
        placeholder="Empty for the whole bucket"
      />
      <Coverage bucket={target.bucket} prefix={textAt(conditions.value, 'Prefix')} />
      <More
        label="Only certain sizes or tags"
        isUsed={conditions.value.children.some(({ name }) => name !== 'Prefix')}
      >
        <div class="pair">
          <Text
            at={conditions}
            path="ObjectSizeGreaterThan"
            label="Larger than"
            kind="bytes"
            placeholder="Any size"
          />
          <Text
            at={conditions}
            path="ObjectSizeLessThan"
            label="Smaller than"
            kind="bytes"
            placeholder="Any size"
          />
        </div>
        <Tags at={conditions} />
      </More>
      <div class="pair">
        <Either
          at={{
            ...expiration,
            onInput: (next) => expiration.onInput(withAt(next, 'ExpiredObjectAllVersions', undefined)),
          }}
          label="Current objects"
          options={[
            [undefined, 'Keep'],
            [element('Days', '30'), 'Delete by age'],
            [element('Date'), 'Delete from a date on'],
            [element('ExpiredObjectDeleteMarker', 'true'), 'Keep, and tidy delete markers'],
          ]}
        />
        {has('Days') && <Text at={expiration} path="Days" label="Days after upload" kind="days" isRequired />}
        {has('Date') && <Text at={expiration} path="Date" label="Date (UTC)" kind="date" isRequired />}
      </div>
      {has('ExpiredObjectAllVersions') && (
        <Flag at={expiration} path="ExpiredObjectAllVersions">
          Delete all their old versions with them
        </Flag>
      )}
      {(hadMarkerDays || find(rule, 'DelMarkerExpiration') !== undefined) && (
        <Text
          at={at}
          path="DelMarkerExpiration/Days"
          label="Delete all versions of deleted objects after (days)"
          kind="days"
          placeholder="Never"
        />
      )}
      {has('ExpiredObjectDeleteMarker') && (
        <Flag at={expiration} path="ExpiredObjectDeleteMarker">
          Remove delete markers that hide no version any more
        </Flag>
      )}
      <div class="pair">
        <Text
          at={old}
          path="NoncurrentDays"
          label="Delete old versions after (days)"
          kind="days"
          placeholder={old.value.children.length > 0 ? 'At once' : 'Never'}
          hint="Counted from when they were replaced."
        />
        {old.value.children.length > 0 && (
          <Text
            at={old}
            path="NewerNoncurrentVersions"
            label="But keep the newest"
            kind="number"
            placeholder="None"
            hint="Up to 100 old versions of each object."
          />
        )}
      </div>
      <Text
        at={at}
        path="AbortIncompleteMultipartUpload/DaysAfterInitiation"
        label="Abort unfinished uploads after (days)"
        kind="days"
        placeholder="Never"
      />
      <Transitions at={at} classes={props.classes} />
      <p>
        <Name text={describeRule(rule)} />.
      </p>
      <RulePreview target={target} configuration={alone} />
    </>
  );
}

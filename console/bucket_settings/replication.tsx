import type { VNode } from 'preact';
import { childrenOf, element, find, textAt, withAt, type Xml } from '../api/xml.ts';
import { useBucket } from '../buckets/summary.ts';
import { listRemotes } from '../remotes/calls.ts';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { hrefOf } from '../ui/route.ts';
import { Coverage } from './coverage.tsx';
import { Choice, Each, leaf, Tags, Text, type At } from './fields.tsx';
import { Checkbox, Input, More, type InputProps } from './inputs.tsx';
import { conditionsOf, freshId, ruleStates, withConditions } from './rules.ts';
import { xmlSetting, type FormProps } from './setting.tsx';

const remoteArn = 'arn:s3d:remote:::';
const awsRemoteArn = 'arn:aws:remote:::';
const bucketArn = 'arn:aws:s3:::';

export const replication = xmlSetting({
  title: 'Replication',
  hint: 'Copies each new version to a bucket in another store. Both buckets need versioning. Deleting a version here deletes it there only if a rule says so.',
  rights: [
    's3:GetReplicationConfiguration',
    's3:PutReplicationConfiguration, and iam:PassRole for the remote',
  ],
  whenPaired:
    "This bucket replicates to the paired site, in both directions. The pair owns its rules, so they can't be changed.",
  subresource: 'replication',
  root: 'ReplicationConfiguration',
  absent: 'ReplicationConfigurationNotFoundError',
  removal: 'DELETE',
  summary(root) {
    const rules = childrenOf(root, 'Rule').filter((rule) => isEnabled(rule));
    return rules.length === 0
      ? 'Nothing is copied to another store'
      : `${counted(rules.length, 'rule')}, to the remote ${nameIn(textAt(root, 'Role'))}`;
  },
  Fields: ReplicationFields,
});

function nameIn(arn: string): string {
  return arn.slice(arn.lastIndexOf(':') + 1);
}

function isEnabled(parent: Xml | undefined): boolean {
  return textAt(parent, 'Status').trim() === 'Enabled';
}

/** Returns whether a rule has S3's older form, without tags and priority. A document can't mix the two forms. */
function isOlder(rule: Xml): boolean {
  return find(rule, 'Filter') === undefined;
}

function freshRule(rules: readonly Xml[], bucket: string): Xml {
  const enabled = element('Status', 'Enabled');
  const priority = Math.max(0, ...rules.map((rule) => Number(textAt(rule, 'Priority')) || 0)) + 1;
  return element('Rule', [
    freshId(rules),
    enabled,
    ...(rules.some(isOlder)
      ? [element('Prefix')]
      : [
          element('Priority', String(priority)),
          element('Filter'),
          element('DeleteMarkerReplication', [enabled]),
        ]),
    element('ExistingObjectReplication', [enabled]),
    element('Destination', [find(rules[0], 'Destination/Bucket') ?? element('Bucket', bucketArn + bucket)]),
  ]);
}

function ReplicationFields({ target: { session, bucket }, value, onInput }: FormProps<Xml>): VNode {
  const { admin } = session.person;
  // The names are only suggestions. Whoever can't list them types one.
  const remotes = useLoaded(async () => (admin ? listRemotes(session) : undefined), []).value;
  const versioning = useBucket(session, bucket).value?.versioning;
  const rules = childrenOf(value, 'Rule');
  // Without rules the document must be blank, so that saving it removes the setting.
  const at: At = {
    value,
    onInput: (next) => onInput(find(next, 'Rule') === undefined ? withAt(next, 'Role', undefined) : next),
  };
  return (
    <>
      {(versioning === 'Off' || versioning === 'Suspended') && (
        <p class="notice warn">
          First{' '}
          <a class="link" href={hrefOf('buckets/settings', { bucket, section: 'versioning' })}>
            turn on versioning
          </a>
          .
        </p>
      )}
      {remotes?.length === 0 && (
        <p class="notice warn">
          This store knows no other store yet.{' '}
          <a class="link" href={hrefOf('remotes')}>
            Add a remote
          </a>
        </p>
      )}
      {rules.length > 0 && (
        <ArnName
          at={at}
          path="Role"
          start={textAt(value, 'Role').startsWith(awsRemoteArn) ? awsRemoteArn : remoteArn}
          label="Remote"
          hint="The name that an administrator gave the other store."
          suggestions={remotes?.map(({ name }) => name)}
        />
      )}
      <Each at={at} noun="rule" fresh={freshRule(rules, bucket)}>
        {(rule) => <RuleFields at={rule} bucket={bucket} />}
      </Each>
      {admin && rules.length > 0 && (
        <p>
          <a class="link" href={hrefOf('remotes/replication')}>
            See what waits to be sent
          </a>
        </p>
      )}
    </>
  );
}

function RuleFields({ at, bucket }: { readonly at: At; readonly bucket: string }): VNode {
  const rule = at.value;
  const conditions: At = isOlder(rule)
    ? at
    : { value: conditionsOf(rule), onInput: (next) => at.onInput(withConditions(rule, next)) };
  const hasTags = find(conditions.value, 'Tag') !== undefined;
  return (
    <>
      <div class="pair">
        <Text at={at} path="ID" label="Name" />
        <Choice at={at} path="Status" label="State" options={ruleStates} />
        <ArnName at={at} path="Destination/Bucket" start={bucketArn} label="Bucket at the remote" />
        <Text at={at} path="Destination/StorageClass" label="Storage class there" placeholder="Optional" />
      </div>
      <Text
        at={conditions}
        path="Prefix"
        label="Only names that begin with (prefix)"
        placeholder="Empty for the whole bucket"
        keepsEmpty={isOlder(rule)}
      />
      <Coverage bucket={bucket} prefix={textAt(conditions.value, 'Prefix')} />
      {!isOlder(rule) && (
        <>
          <More label="Only certain tags" isUsed={hasTags}>
            <Tags at={conditions} />
          </More>
          <Text
            at={at}
            path="Priority"
            label="Priority"
            kind="number"
            hint="If several rules for one bucket match, the highest decides."
            isRequired
          />
          <Switch at={at} path="DeleteMarkerReplication" label="Copy delete markers" />
          {hasTags && isEnabled(find(rule, 'DeleteMarkerReplication')) && (
            <p class="notice warn">A rule with tags can't copy delete markers. Turn that off.</p>
          )}
        </>
      )}
      <Switch at={at} path="ExistingObjectReplication" label="Copy the objects that exist already" />
      <Switch
        at={at}
        path="SourceSelectionCriteria/ReplicaModifications"
        label="Send back changes to the tags and locks of replicas"
      />
      <Switch at={at} path="DeleteReplication" label="Delete versions there when they are deleted here" />
      {isEnabled(find(rule, 'DeleteReplication')) && (
        <p class="notice warn">
          A version that is deleted by mistake is then gone in both stores, unless it is locked there. The
          other store must be an s3d, and the remote's key needs s3:DeleteObjectVersion and
          s3:ReplicateDeleteVersion.
        </p>
      )}
    </>
  );
}

/** The name at the end of an ARN that begins with `start`. */
function ArnName(
  props: InputProps & { readonly at: At; readonly path: string; readonly start: string },
): VNode {
  const { at, path } = props;
  const put = (name: string): void =>
    at.onInput(withAt(at.value, path, leaf(path, props.start + nameIn(name))));
  return <Input {...props} isRequired value={nameIn(textAt(at.value, path))} onInput={put} />;
}

/** The `Status` of the element at a path. */
function Switch({
  at,
  path,
  label,
}: {
  readonly at: At;
  readonly path: string;
  readonly label: string;
}): VNode {
  const put = (isOn: boolean): void =>
    at.onInput(withAt(at.value, `${path}/Status`, element('Status', isOn ? 'Enabled' : 'Disabled')));
  return (
    <Checkbox isChecked={isEnabled(find(at.value, path))} onInput={put}>
      {label}
    </Checkbox>
  );
}

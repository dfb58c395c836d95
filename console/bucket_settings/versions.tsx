/** Versioning and object lock. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { hrefOf } from '../ui/route.ts';
import { Choice, Either, inside, Text } from './fields.tsx';
import { Checkbox, Select } from './inputs.tsx';
import { xmlSetting, type Change, type FormProps } from './setting.tsx';
import {
  childrenOf,
  element,
  find,
  parseXml,
  textAt,
  withAt,
  withChildren,
  xmlOf,
  type Xml,
} from '../api/xml.ts';

const states = new Map([
  ['Enabled', 'On: old versions are kept'],
  ['Suspended', 'Suspended: no new versions are kept'],
]);

export const versioning = xmlSetting({
  title: 'Versioning',
  hint: 'Keeps the old content when an object is overwritten or deleted, so that you can restore it.',
  rights: ['s3:GetBucketVersioning', 's3:PutBucketVersioning'],
  whenPaired: "Versioning is on, and can't be suspended while this store is paired with another site.",
  PairedForm: KeepVersions,
  subresource: 'versioning',
  root: 'VersioningConfiguration',
  summary: (root) =>
    [states.get(textAt(root, 'Status')) ?? 'Off', exclusionsOf(root)]
      .filter((text) => text !== '')
      .join(', except for '),
  Fields: (at) => {
    const status = textAt(at.value, 'Status');
    return (
      <>
        <Choice
          at={{
            ...at,
            onInput: (next) => at.onInput(withChildren(next, ['ExcludedPrefixes', 'ExcludeFolders'], [])),
          }}
          path="Status"
          label="State"
          options={status === '' ? [['', 'Off'], ...states] : [...states]}
        />
        {exclusionsOf(at.value) !== '' && (
          <p class="notice warn">No versions are kept for {exclusionsOf(at.value)}.</p>
        )}
        {status === 'Suspended' ? (
          <p class="notice warn">
            Existing versions stay. Objects that are written from now on are lost when they are overwritten or
            deleted.
          </p>
        ) : (
          <p class="quiet">
            Once it is on, it can only be suspended. Old versions take space until you or a{' '}
            <a
              class="link"
              href={hrefOf('buckets/settings', { bucket: at.target.bucket, section: 'lifecycle' })}
            >
              lifecycle rule
            </a>{' '}
            delete them.
          </p>
        )}
      </>
    );
  },
});

/** Lets the owner of a paired bucket ask for versioning, although it is on already. */
function KeepVersions({ onSave }: { readonly onSave: (text: string) => Promise<unknown> }): VNode {
  const [isKept, setKept] = useState(false);
  const keep = async (): Promise<void> => {
    await onSave(xmlOf('VersioningConfiguration', { Status: 'Enabled' }));
    setKept(true);
  };
  return (
    <Form verb="Keep old versions" onSubmit={keep}>
      <p role="status">
        {isKept
          ? 'Old versions now stay until you or a lifecycle rule delete them.'
          : "If you have never turned it on yourself, the pair can let old versions expire. Keeping them can't be undone."}
      </p>
    </Form>
  );
}

function exclusionsOf(root: Xml): string {
  const prefixes = childrenOf(root, 'ExcludedPrefixes').map((one) => `${textAt(one, 'Prefix')}*`);
  return [...prefixes, ...(textAt(root, 'ExcludeFolders') === 'true' ? ['folders'] : [])].join(', ');
}

const retentionPath = 'Rule/DefaultRetention';

export const objectLock = xmlSetting({
  title: 'Object lock',
  hint: 'Protects versions against deletion for a set time. Turn versioning on first.',
  rights: ['s3:GetBucketObjectLockConfiguration', 's3:PutBucketObjectLockConfiguration'],
  subresource: 'object-lock',
  root: 'ObjectLockConfiguration',
  absent: 'ObjectLockConfigurationNotFoundError',
  summary(root) {
    if (root.children.length === 0) return 'Off';
    const mode = modeOf(root);
    return mode === ''
      ? 'On, without a default retention'
      : `New versions are protected for ${periodOf(root)} (${mode})`;
  },
  Fields: LockFields,
  review: reviewLock,
});

function modeOf(root: Xml): string {
  return textAt(root, `${retentionPath}/Mode`).trim();
}

function periodOf(root: Xml): string {
  const years = find(root, `${retentionPath}/Years`);
  return years === undefined
    ? counted(Number(textAt(root, `${retentionPath}/Days`)), 'day')
    : counted(Number(years.text), 'year');
}

function LockFields(at: FormProps<Xml>): VNode {
  const { value, onInput } = at;
  const retention = inside(at, retentionPath);
  const mode = modeOf(value);
  const unit = find(retention.value, 'Years') === undefined ? 'Days' : 'Years';
  const setMode = (next: string): void => {
    const period = mode === '' ? [element('Days', '30')] : [];
    if (next === '') onInput(withAt(value, 'Rule', undefined));
    else retention.onInput(withChildren(retention.value, ['Mode'], [element('Mode', next), ...period]));
  };
  return (
    <>
      <Checkbox
        isChecked={value.children.length > 0}
        onInput={(isOn) =>
          onInput(element(value.name, isOn ? [element('ObjectLockEnabled', 'Enabled')] : []))
        }
      >
        Use object lock. It can never be turned off again.
      </Checkbox>
      {value.children.length > 0 && (
        <Select
          label="Protect each new version (default retention)"
          value={mode}
          onInput={setMode}
          options={[
            ['', 'No, only when a client asks for it'],
            ['GOVERNANCE', 'Yes; a special right can lift it (GOVERNANCE)'],
            ['COMPLIANCE', 'Yes; nobody can lift it (COMPLIANCE)'],
          ]}
        />
      )}
      {mode !== '' && (
        <div class="pair">
          <Text at={retention} path={unit} label="For" kind="number" isRequired />
          <Either
            at={retention}
            label="Unit"
            options={[
              [element('Days', '30'), 'Days'],
              [element('Years', '1'), 'Years'],
            ]}
          />
        </div>
      )}
      {mode === 'COMPLIANCE' && <ComplianceWarning root={value} />}
      {mode !== '' && <p class="quiet">Versions that exist already keep the protection that they have.</p>}
    </>
  );
}

function ComplianceWarning({ root }: { readonly root: Xml }): VNode {
  return (
    <p class="notice warn">
      Nobody can delete a new version for {periodOf(root)}: not you, and not an administrator, even if it was
      uploaded by mistake or the disks are full. The bucket can't be deleted until then.
    </p>
  );
}

function reviewLock({ target, before, after, onConfirmed, onClose }: Change): VNode | undefined {
  const isNew = before === objectLock.blank;
  const root = parseXml(after);
  if (root.children.length === 0)
    throw new Error("Object lock can't be turned off. You can remove the default retention.");
  const isCompliance = modeOf(root) === 'COMPLIANCE';
  if (!isNew && !isCompliance) return undefined;
  return (
    <Dialog title="This can't be undone" onClose={onClose}>
      <DestroyForm verb="Lock" name={target.bucket} onConfirmed={onConfirmed}>
        {isNew && <p>Object lock and versioning stay on for as long as this bucket exists.</p>}
        {isCompliance && <ComplianceWarning root={root} />}
      </DestroyForm>
    </Dialog>
  );
}

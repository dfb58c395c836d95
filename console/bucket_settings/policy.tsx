/** The bucket policy: as a document, and as simple rules for public access. */
import { unlessRefused } from '../api/http.ts';
import { s3 } from '../api/s3.ts';
import { PolicyEditor } from '../policies/editor.tsx';
import { DestroyForm, Dialog } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Name } from '../ui/parts.tsx';
import { Coverage } from './coverage.tsx';
import { Input, Select } from './inputs.tsx';
import {
  addedRisks,
  canDestroy,
  formatPolicy,
  parsePolicy,
  rulesOf,
  withRules,
  type Access,
  type PublicRule,
} from './public_rules.ts';
import { Rows } from '../ui/rows.tsx';
import type { Setting } from './setting.tsx';

const query = { policy: '' };

export const policy: Setting = {
  title: 'Bucket policy',
  hint: "Says who may do what in this bucket, in addition to people's own policies. A Deny here wins over them.",
  rights: [
    's3:GetBucketPolicy',
    's3:PutBucketPolicy, or s3:DeleteBucketPolicy to remove it. Block Public Access may also forbid a public policy',
  ],
  blank: '',
  isRemovable: true,
  async load({ session, bucket }) {
    const answer = await unlessRefused(s3(session, { bucket, query }), 'NoSuchBucketPolicy');
    return answer?.responseText ?? '';
  },
  save: ({ session, bucket }, body) =>
    s3(session, { bucket, query, ...(body.trim() === '' ? { method: 'DELETE' } : { method: 'PUT', body }) }),
  summary: (text) =>
    text === ''
      ? 'None'
      : counted([(JSON.parse(text) as { Statement: unknown }).Statement].flat().length, 'statement'),
  form: ({ target, value, onInput }) => (
    <PolicyEditor {...target} kind="bucket" value={value} onInput={onInput} />
  ),
};

const accessLabels: Readonly<Record<Access, string>> = {
  read: 'Read objects',
  list: 'List their names',
  write: 'Upload and overwrite',
  both: 'Read, upload and overwrite',
  delete: 'Delete objects',
};

export const publicRules: Setting = {
  ...policy,
  title: 'Access without a key',
  hint: 'Lets anybody who can reach this store use a part of the bucket. These rules are statements of the bucket policy.',
  format: 'JSON',
  // That would remove the policy's other statements too.
  isRemovable: false,
  review({ target: { bucket }, before, after, onConfirmed, onClose }) {
    const added = addedRisks(bucket, { before, after });
    if (added.length === 0) return undefined;
    return (
      <Dialog title="Open this to anybody?" onClose={onClose}>
        <DestroyForm verb="Make public" name={bucket} onConfirmed={onConfirmed}>
          <ul>
            {added.map(({ access, prefix }) => (
              <li>
                {accessLabels[access]}: {prefix === '' ? 'the whole bucket' : <Name text={prefix} />}
              </li>
            ))}
          </ul>
        </DestroyForm>
      </Dialog>
    );
  },
  form({ target: { bucket }, value, onInput }) {
    const parsed = parsePolicy(value);
    const rules = rulesOf(bucket, parsed);
    const others = parsed.statements.length - rules.length;
    return (
      <>
        <Rows<PublicRule>
          noun="public rule"
          items={rules}
          fresh={() => ({ access: 'read', prefix: 'public/' })}
          onInput={(next) => onInput(formatPolicy(withRules(bucket, parsed, next)))}
        >
          {(rule, replace) => (
            <>
              <div class="pair">
                <Select
                  label="Anybody may"
                  options={Object.entries(accessLabels)}
                  value={rule.access}
                  onInput={(access) => replace({ ...rule, access: access as Access })}
                />
                <Input
                  label="Folder (prefix)"
                  kind="folder"
                  placeholder="The whole bucket"
                  value={rule.prefix}
                  onInput={(prefix) => replace({ ...rule, prefix })}
                />
              </div>
              <Coverage bucket={bucket} prefix={rule.prefix} />
              {canDestroy(rule) ? (
                <p class="notice warn">
                  Strangers can destroy data {rule.prefix === '' ? 'in the whole bucket' : 'here'}. A key for
                  an application is safer.
                </p>
              ) : (
                rule.prefix === '' && <p class="notice warn">This covers every object in the bucket.</p>
              )}
            </>
          )}
        </Rows>
        {others > 0 && (
          <p class="quiet">
            The policy has {counted(others, 'other statement')}, which this form keeps. They may allow or deny
            public access too.
          </p>
        )}
      </>
    );
  },
};

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Remote, RemoteTest } from '../../admin/remotes/api.ts';
import { parseBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { exactSize } from '../bucket_settings/inputs.tsx';
import { Inputs } from '../connections/connection_dialog.tsx';
import type { Field } from '../connections/fields.ts';
import { Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Sentence } from '../ui/parts.tsx';

const nameField: Field = {
  key: 'name',
  label: 'Name',
  hint: 'What you call the other store here.',
  isRequired: true,
};

function fieldsFor(existing: Remote | undefined): Field[] {
  return [
    {
      key: 'endpoint',
      label: 'Address of its S3 API',
      example: 'https://s3.example.com:9000',
      isRequired: true,
    },
    { key: 'access_key_id', label: 'Access key ID', isRequired: true },
    {
      key: 'secret_access_key',
      label: 'Secret access key',
      type: 'secret',
      ...(existing === undefined
        ? { isRequired: true }
        : { example: 'Unchanged', hint: 'Needed for another address or key.' }),
    },
    { key: 'region', label: 'Region', example: existing?.region ?? 'Found automatically' },
    {
      key: 'bandwidth',
      label: 'Limit per second',
      example: 'None',
      hint: 'For transfers in the background, such as 50 MB.',
    },
  ];
}

/** Adds or changes a remote. The server keeps one whose test fails, so the next attempt changes it. */
export function RemoteForm(props: {
  readonly session: Session;
  readonly existing?: Remote | undefined;
  readonly onSaved: (name: string, test: RemoteTest) => void;
}): VNode {
  const { session, existing } = props;
  const [saved, setSaved] = useState<{ readonly name: string; readonly test: RemoteTest }>();
  const known = (existing ?? saved)?.name;
  const save = async (field: (name: string) => string): Promise<void> => {
    const typed = (key: string): string | undefined => field(key).trim() || undefined;
    const changed = (key: 'endpoint' | 'access_key_id'): string | undefined =>
      saved === undefined && typed(key) === existing?.[key] ? undefined : typed(key);
    const limit = typed('bandwidth');
    const bandwidth = limit === undefined ? null : parseBytes(limit.replace(/\/s$/, ''));
    if (bandwidth === undefined) throw new Error('The limit must be a size such as 50 MB.');
    const fields = {
      endpoint: changed('endpoint'),
      access_key_id: changed('access_key_id'),
      secret_access_key: field('secret_access_key') || undefined,
      region: typed('region'),
      ca: typed('ca') ?? (field('keeps_ca') === '' ? null : undefined),
      bandwidth,
    };
    const name = known ?? field('name').trim();
    const test: RemoteTest = await (known === undefined
      ? session.post('/remotes', { name, ...fields })
      : session.json(`/remotes/${name}`, { method: 'PATCH', body: JSON.stringify(fields) }));
    setSaved({ name, test });
    props.onSaved(name, test);
  };
  return (
    <Form verb="Save and test" onSubmit={save}>
      <Inputs
        fields={[...(known === undefined ? [nameField] : []), ...fieldsFor(existing)]}
        table={{ ...existing, bandwidth: exactSize(String(existing?.bandwidth ?? '')) }}
        prefix=""
      />
      <label>
        Certificate of its CA, if that isn't a public one
        <textarea name="ca" rows={2} placeholder="-----BEGIN CERTIFICATE-----" spellcheck={false} />
      </label>
      {existing?.has_ca === true && (
        <label>
          <input type="checkbox" name="keeps_ca" defaultChecked />
          Otherwise keep the stored CA
        </label>
      )}
      {saved !== undefined && (
        <TestResult test={saved.test} failure={`${saved.name} is saved, but the test failed.`} />
      )}
    </Form>
  );
}

export function TestResult({
  test,
  failure,
}: {
  readonly test: RemoteTest;
  readonly failure: string;
}): VNode {
  return test.ok ? (
    <p class="notice good" role="status">
      It answers, and the key sees {counted(test.buckets.length, 'bucket')}.
      {test.notes?.map((note) => ` About ${note}.`)}
    </p>
  ) : (
    <div class="notice bad" role="alert">
      <strong>{failure}</strong>
      {[test.problem, test.advice].map((text) => text !== null && <Sentence text={text} />)}
    </div>
  );
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { AnswerOf } from '../../admin/http/route.ts';
import type { minioUsers } from '../../admin/users/minio_api.ts';
import { Checkbox, Input } from '../bucket_settings/inputs.tsx';
import { Code } from '../ui/code.tsx';
import { Form } from '../ui/dialog.tsx';
import { Card, Facts } from '../ui/parts.tsx';
import { Notes } from './notes.tsx';
import { stepHref, Steps, type StepProps } from './steps.tsx';

type Import = AnswerOf<(typeof minioUsers)['POST /users/import/minio']>;

interface Choice {
  readonly file?: File | undefined;
  readonly rootUser: string;
  readonly overwrite: boolean;
}

const maxZipBytes = 4 * 1024 ** 2;
const maxNamed = 20;

/** Imports MinIO's export of users, after a dry run with the same choices. */
export function UsersStep({ session, remote }: StepProps): VNode {
  const [choice, setChoice] = useState<Choice>({ rootUser: '', overwrite: false });
  const [last, setLast] = useState<{ readonly choice: Choice; readonly result: Import }>();
  const result = last?.choice === choice ? last.result : undefined;
  const isDone = last?.result.dry_run === false;
  const submit = async (): Promise<void> => {
    const { file, rootUser, overwrite } = choice;
    if (file === undefined || file.size > maxZipBytes) throw new Error('Choose a zip of up to 4 MiB.');
    const bytes = new Uint8Array(await file.arrayBuffer());
    const zip = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
    const body = { zip, root_user: rootUser || undefined, overwrite, dry_run: result === undefined };
    setLast({ choice, result: await session.post('/users/import/minio', body) });
  };
  return (
    <>
      <Steps current="Users" />
      <Card
        title="Users of MinIO"
        hint="With their keys, groups and policies, so that clients only need a new address. Skip this for other stores."
      >
        {isDone ? (
          <Outcome {...last.result} />
        ) : (
          <Form verb={result === undefined ? 'Check the file' : 'Import'} onSubmit={submit}>
            <Code label="Command that exports them" text="mc admin cluster iam export ALIAS" />
            <div class="tiles">
              <div>
                <label>
                  Exported zip
                  <input
                    type="file"
                    accept=".zip"
                    required
                    onChange={({ currentTarget }) => setChoice({ ...choice, file: currentTarget.files?.[0] })}
                  />
                </label>
              </div>
              <Input
                label="Name of MinIO's root user"
                placeholder="Optional"
                hint="Without it, the root user's service accounts are left out."
                value={choice.rootUser}
                onInput={(rootUser) => setChoice({ ...choice, rootUser })}
              />
            </div>
            <Checkbox
              isChecked={choice.overwrite}
              onInput={(overwrite) => setChoice({ ...choice, overwrite })}
            >
              Overwrite users, groups and policies that exist here and differ
            </Checkbox>
            {result !== undefined && <Outcome {...result} />}
          </Form>
        )}
      </Card>
      <div class="bar">
        <a class="button" href={stepHref('source')}>
          Back
        </a>
        <a class={isDone ? 'button primary' : 'button'} href={stepHref('buckets', remote)}>
          {isDone ? 'Continue' : 'Skip this step'}
        </a>
      </div>
    </>
  );
}

function Outcome(result: Import): VNode {
  return (
    <>
      <p class={result.dry_run ? undefined : 'notice good'} role="status">
        {result.dry_run
          ? 'Nothing has changed yet. The import would do this:'
          : 'The users are imported. Delete the zip, because it has all their secrets.'}
      </p>
      <Facts
        rows={[
          ['Users', describe(result)],
          ['Groups', describe(result.groups)],
          ['Policies', describe(result.policies)],
        ]}
      />
      <Notes tone="bad" title="Gives more access than before" lines={result.widened} />
      <Notes
        tone="warn"
        title="Not as in MinIO"
        lines={[
          ...result.differences.map(({ kind, name, reason }) => `${kind} ${name}: ${reason}`),
          ...result.kept,
          ...result.warnings,
        ]}
      />
    </>
  );
}

function describe(effects: Import['groups']): string {
  const phrases = (['created', 'replaced', 'unchanged'] as const).flatMap((effect) => {
    const names = effects[effect];
    const more = names.length > maxNamed ? ', …' : '';
    return names.length === 0
      ? []
      : `${names.length} ${effect} (${names.slice(0, maxNamed).join(', ')}${more})`;
  });
  return phrases.join(', ') || 'None';
}

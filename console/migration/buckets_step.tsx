import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { MigrationPlan, OptionalSetting } from '../../admin/migration/api.ts';
import { Checkbox, Input, More } from '../bucket_settings/inputs.tsx';
import { testRemote } from '../remotes/calls.ts';
import { TestResult } from '../remotes/remote_form.tsx';
import { Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { usePaged, useSelection } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import { Badge, Card, Name, type Tone } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { Notes } from './notes.tsx';
import { stepHref, Steps, type StepProps } from './steps.tsx';

/** The gateway reads each bucket's settings from the source, and a request must end within a minute. */
const bucketsPerRequest = 16;

const omissions: Readonly<Record<OptionalSetting, string>> = {
  policy: 'Without the bucket policy',
  encryption: 'Without default encryption',
  'public-access-block': 'Without the block of public access',
};

const outcomes: Readonly<Record<MigrationPlan['outcome'], readonly [string, Tone]>> = {
  ready: ['Ready', 'good'],
  started: ['Started', 'good'],
  unchanged: ['Started before', 'quiet'],
  refused: ["Can't move", 'bad'],
};

/** Chooses buckets, shows what becomes of their settings, and starts the migrations. */
export function BucketsStep(props: StepProps): VNode {
  const { session, remote } = props;
  const loaded = useLoaded(() => testRemote(session, remote), []);
  return (
    <>
      <Steps current="Buckets" />
      <Card
        title="Buckets to move"
        hint="Each keeps its name, and will belong to your account, as the imported users do."
      >
        <When loaded={loaded}>
          {(test) => (
            <>
              {!test.ok && <TestResult test={test} failure="The buckets can't be listed." />}
              <BucketForm {...props} listed={test.buckets} />
            </>
          )}
        </When>
      </Card>
      <div class="bar">
        <a class="button" href={stepHref('users', remote)}>
          Back
        </a>
      </div>
    </>
  );
}

function BucketForm({ session, remote, listed }: StepProps & { readonly listed: readonly string[] }): VNode {
  const skipped = useSelection();
  const without = useSelection();
  const [typed, setTyped] = useState('');
  const [continues, setContinues] = useState(false);
  const [shown, pager] = usePaged(listed, { size: 60 });
  const [last, setLast] = useState<{ readonly choice: string; readonly plans: readonly MigrationPlan[] }>();
  const chosen = [
    ...new Set([...listed.filter((name) => !skipped.ids.includes(name)), ...(typed.match(/[^\s,]+/g) ?? [])]),
  ];
  const choice = JSON.stringify([chosen, without.ids, continues]);
  const plans = last?.choice === choice ? last.plans : [];
  const ready = plans.filter(({ outcome }) => outcome === 'ready').map(({ bucket }) => bucket);
  const isDryRun = ready.length === 0;
  const submit = async (): Promise<void> => {
    const names = isDryRun ? chosen : ready;
    if (names.length === 0) throw new Error('Choose at least one bucket.');
    const answers: MigrationPlan[] = [];
    for (let at = 0; at < names.length; at += bucketsPerRequest) {
      const body = {
        remote,
        buckets: names.slice(at, at + bucketsPerRequest),
        without: without.ids,
        dry_run: isDryRun,
        ...(continues && { continues: true }),
      };
      answers.push(...(await session.post<{ buckets: MigrationPlan[] }>('/migrations', body)).buckets);
    }
    if (isDryRun || answers.some(({ outcome }) => outcome === 'refused')) setLast({ choice, plans: answers });
    else location.assign(hrefOf('remotes/move'));
  };
  return (
    <Form
      verb={
        isDryRun
          ? `Check ${counted(chosen.length, 'bucket')}`
          : `Start to move ${counted(ready.length, 'bucket')}`
      }
      onSubmit={submit}
    >
      {listed.length > 1 && (
        <Checkbox isChecked={skipped.ids.length === 0} onInput={(isOn) => skipped.set(isOn ? [] : listed)}>
          All buckets
        </Checkbox>
      )}
      <div class="tiles">
        {shown.map((name) => (
          <Checkbox key={name} isChecked={!skipped.ids.includes(name)} onInput={() => skipped.toggle(name)}>
            <Name text={name} />
          </Checkbox>
        ))}
      </div>
      {pager}
      <More label="Name other buckets, or leave out settings" isUsed={listed.length === 0}>
        <Input
          label="Buckets that the key can't list"
          hint="Separate the names with commas."
          value={typed}
          onInput={setTyped}
        />
        {Object.entries(omissions).map(([name, label]) => (
          <Checkbox isChecked={without.ids.includes(name)} onInput={() => without.toggle(name)}>
            {label}
          </Checkbox>
        ))}
      </More>
      <Checkbox isChecked={continues} onInput={setContinues}>
        Continue earlier moves into buckets that aren't empty
      </Checkbox>
      {continues && <p class="notice warn">Objects that were deleted here can return from the source.</p>}
      <ul class="stack" aria-label="Result of the check" aria-live="polite">
        {plans.map((plan) => (
          <Plan {...plan} />
        ))}
      </ul>
      {plans.some(({ outcome }) => outcome === 'started' || outcome === 'unchanged') && (
        <p>
          <a class="link" href={hrefOf('remotes/move')}>
            See the buckets that have started
          </a>
        </p>
      )}
      {!isDryRun && (
        <p class="notice warn">
          Stop all writes to these buckets at the source before you start. Locks in compliance mode move
          along, so nobody can delete those versions here, even after a trial.
        </p>
      )}
    </Form>
  );
}

function Plan({ bucket, outcome, settings, obstacles, notes }: MigrationPlan): VNode {
  const [state, tone] = outcomes[outcome];
  return (
    <li class="card stack">
      <div class="bar">
        <p class="grow">
          <strong>
            <Name text={bucket} />
          </strong>{' '}
          {settings.length > 0 && <small>with {settings.join(', ')}</small>}
        </p>
        <Badge tone={tone}>{state}</Badge>
      </div>
      <Notes tone="bad" title="What stops it" lines={obstacles} />
      <Notes tone="warn" title="Not as at the source" lines={notes} />
    </li>
  );
}

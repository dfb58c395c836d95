import type { VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import { bucketNameMistake } from '../../base/text/bucket_name.ts';
import { parseBytes } from '../../base/text/byte_sizes.ts';
import { hasCode, isDenial, messageOf } from '../api/http.ts';
import { s3 } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { xmlOf } from '../api/xml.ts';
import { remoteOfPair } from '../sites/calls.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { Alert } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { readBucket } from './summary.ts';

type Field = (name: string) => string;
/** A setting that needs a request of its own after the bucket exists. */
type Step = readonly [name: string, run: () => Promise<unknown>];

const taken = 'A bucket with this name exists already. Choose another.';

/** Creates a bucket with its most important settings. */
export function CreateDialog(props: {
  readonly session: Session;
  readonly names: readonly string[];
  /** Called once the bucket exists. Unless it has all its settings, the dialog stays and says what is missing. */
  readonly onCreated: (bucket: string, isComplete: boolean) => void;
  readonly onClose: () => void;
}): VNode {
  const { session } = props;
  const [name, setName] = useState('');
  const [isVersioned, setVersioned] = useState(false);
  const [isLocked, setLocked] = useState(false);
  const [undone, setUndone] = useState<{ readonly bucket: string; readonly reasons: readonly string[] }>();
  // Only administrators can find out. The server gives the bucket versioning in any case.
  const isPaired =
    useLoaded(async () => (session.person.admin ? remoteOfPair(session) : undefined), []).value !== undefined;
  const hintId = useId();
  const mistake = name === '' ? undefined : props.names.includes(name) ? taken : bucketNameMistake(name);

  const submit = async (field: Field): Promise<void> => {
    const bucket = field('name');
    const refusal = bucketNameMistake(bucket);
    if (refusal !== undefined) throw new Error(refusal);
    const steps = laterSteps(session, field);
    await createBucket(session, { bucket, isLocked });
    const reasons: string[] = [];
    for (const [step, run] of steps) {
      await run().catch((error: unknown) => reasons.push(`${step} is not set: ${messageOf(error)}`));
    }
    props.onCreated(bucket, reasons.length === 0);
    if (reasons.length > 0) setUndone({ bucket, reasons });
  };

  if (undone !== undefined) {
    return (
      <Dialog
        key="undone"
        title={`${undone.bucket} was created, but not as you chose`}
        onClose={props.onClose}
      >
        {undone.reasons.map((reason) => (
          <Alert message={reason} />
        ))}
        <a class="button primary" href={hrefOf('buckets/settings', { bucket: undone.bucket })} autofocus>
          Open its settings
        </a>
      </Dialog>
    );
  }
  return (
    <Dialog title="Create a bucket" onClose={props.onClose}>
      <Form verb="Create" onSubmit={submit}>
        <div class="bucket-option">
          <label>
            Name
            <input
              name="name"
              required
              autofocus
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              aria-describedby={hintId}
              aria-invalid={mistake !== undefined}
              onInput={(event) => setName(event.currentTarget.value)}
            />
          </label>
          <small id={hintId} class={mistake === undefined ? '' : 'bad'} aria-live="polite">
            {mistake ?? '3 to 63 lower-case letters, digits, dots and hyphens.'}
          </small>
        </div>
        <div class="bucket-option">
          <label>
            <input
              type="checkbox"
              name="versioning"
              checked={isVersioned || isLocked}
              disabled={isLocked}
              onChange={(event) => setVersioned(event.currentTarget.checked)}
            />
            Keep old versions (versioning)
          </label>
          <small>
            Replaced and deleted files can be restored. Their old versions take space.
            {isPaired &&
              ' Every bucket of a paired store has it. Unless you check this, the pair can let old versions expire.'}
          </small>
        </div>
        <div class="bucket-option">
          <label>
            <input type="checkbox" onChange={(event) => setLocked(event.currentTarget.checked)} />
            Protect versions from deletion (object lock)
          </label>
          <small>It includes versioning. Neither can be turned off later.</small>
        </div>
        {isLocked && <RetentionFields />}
        {session.person.admin && (
          <div class="bucket-pair">
            <label>
              Size limit (quota)
              <input name="quota" type="number" min="0.001" step="any" placeholder="No limit" />
            </label>
            <Choice label="Unit" name="quota_unit" options={['GiB', 'TiB', 'MiB']} />
          </div>
        )}
      </Form>
    </Dialog>
  );
}

function RetentionFields(): VNode {
  const [mode, setMode] = useState('');
  return (
    <>
      <label>
        Lock each new version (default retention)
        <select name="mode" onChange={(event) => setMode(event.currentTarget.value)}>
          <option value="">No, only when asked</option>
          <option value="GOVERNANCE">Yes, but allow exceptions (governance)</option>
          <option value="COMPLIANCE">Yes, without exceptions (compliance)</option>
        </select>
      </label>
      {mode !== '' && (
        <div class="bucket-pair">
          <label>
            Keep for
            <input name="period" type="number" min="1" required defaultValue="30" />
          </label>
          <Choice label="Period" name="period_unit" options={['Days', 'Years']} />
        </div>
      )}
      {mode === 'COMPLIANCE' && (
        <p class="notice warn">
          Nobody can delete a version before its time is over, not even an administrator.
        </p>
      )}
    </>
  );
}

function Choice(props: {
  readonly label: string;
  readonly name: string;
  readonly options: readonly string[];
}): VNode {
  return (
    <select name={props.name} aria-label={props.label}>
      {props.options.map((option) => (
        <option>{option}</option>
      ))}
    </select>
  );
}

async function createBucket(
  session: Session,
  { bucket, isLocked }: { readonly bucket: string; readonly isLocked: boolean },
): Promise<void> {
  // In us-east-1, creating an own bucket again succeeds, and the later steps would then change its settings.
  const exists = await readBucket(session, bucket).then(
    () => true,
    (error: unknown) => {
      if (isDenial(error) || hasCode(error, 'NoSuchBucket')) return isDenial(error);
      throw error;
    },
  );
  if (exists) throw new Error(taken);
  const headers = isLocked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
  try {
    await s3(session, { bucket, method: 'PUT', headers });
  } catch (error) {
    if (!isDenial(error)) throw error;
    const what = isLocked ? 'a bucket with this name and object lock' : 'a bucket with this name';
    throw new Error(`You may not create ${what}. Ask an administrator for the right.`, { cause: error });
  }
}

/** A disabled box isn't among the fields, so versioning is no step with object lock, which turns it on itself. */
function laterSteps(session: Session, field: Field): Step[] {
  const bucket = field('name');
  const put = (subresource: string, body: string) => () =>
    s3(session, { bucket, method: 'PUT', query: { [subresource]: '' }, body });
  const steps: Step[] = [];
  if (field('versioning') !== '')
    steps.push(['Versioning', put('versioning', xmlOf('VersioningConfiguration', { Status: 'Enabled' }))]);
  if (field('mode') !== '') {
    const Rule = { DefaultRetention: { Mode: field('mode'), [field('period_unit')]: field('period') } };
    const body = xmlOf('ObjectLockConfiguration', { ObjectLockEnabled: 'Enabled', Rule });
    steps.push(['The default retention', put('object-lock', body)]);
  }
  if (field('quota') !== '') {
    const maxBytes = parseBytes(`${Number(field('quota'))}${field('quota_unit')}`);
    if (!Number.isSafeInteger(maxBytes)) throw new Error('The size limit is too large.');
    const request = { method: 'PUT', body: JSON.stringify({ max_bytes: maxBytes, count_uploads: true }) };
    steps.push(['The quota', () => session.send(`/buckets/${bucket}/quota`, request)]);
  }
  return steps;
}

import type { VNode } from 'preact';
import { useId, useLayoutEffect, useState } from 'preact/hooks';
import { listPage, typedPrefix, type Entry, type Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { PublicNotice } from '../buckets/marks.tsx';
import { reachableBuckets } from '../buckets/summary.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { JobReport, useJob } from '../ui/job.tsx';
import { hrefOf } from '../ui/route.ts';
import { Conflicts } from './conflicts.tsx';
import { planCopy, runCopy, type CopyPlan } from './copy_job.ts';
import type { Step } from './copy_plan.ts';

const words = {
  copy: { verb: 'Copy', done: 'copied' },
  move: { verb: 'Move', done: 'moved' },
  rename: { verb: 'Rename', done: 'renamed' },
};

interface CopyProps {
  readonly session: Session;
  readonly from: Folder;
  readonly entries: readonly Entry[];
  readonly mode: keyof typeof words;
  /** Called after an attempt, even if only some objects were copied. */
  readonly onChanged: () => void;
  readonly onClose: () => void;
}

/** Asks for a target, then copies, moves or renames objects and folders. Closing the dialog stops the work. */
export function CopyDialog(props: CopyProps): VNode {
  const { session, from, entries, mode } = props;
  const single = entries.length === 1 ? entries[0] : undefined;
  const nameOf = ({ key, object }: Entry): string =>
    key.slice(from.prefix.length, object === undefined ? -1 : undefined);
  const [typed, setTyped] = useState(from);
  const to = {
    bucket: typed.bucket,
    prefix: typed.prefix === from.prefix ? from.prefix : typedPrefix(typed.prefix),
  };
  const [planned, setPlanned] = useState<{ readonly plan: CopyPlan; readonly to: Folder }>();
  const [chosen, setChosen] = useState({ total: 0, totalBytes: 0 });
  const [isPlanning, setPlanning] = useState(false);
  const [closing] = useState(() => new AbortController());
  useLayoutEffect(() => () => closing.abort(), []);
  const { progress, start } = useJob();

  const run = (plan: CopyPlan, steps: readonly Step[]): void => {
    setChosen({ total: steps.length, totalBytes: steps.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) });
    start(async (progress) => {
      await runCopy(session, { ...plan, steps, isMove: mode !== 'copy', progress }).finally(props.onChanged);
      if (mode === 'rename' && progress.done === plan.steps.length) props.onClose();
    });
  };
  const submit = async (field: (name: string) => string): Promise<void> => {
    const roots = entries.map((entry) => {
      const isFolder = entry.object === undefined;
      // A text field drops line breaks, which must not change a name that the person has left alone.
      const isKept = single === undefined || field('name') === nameOf(entry).replace(/[\r\n]/g, '');
      const name = isKept ? nameOf(entry) : field('name');
      const key = to.prefix + (isFolder && !name.endsWith('/') ? `${name}/` : name);
      return { from: entry.key, to: key, isFolder, sizeBytes: entry.object?.sizeBytes ?? 0 };
    });
    const request = { fromBucket: from.bucket, toBucket: to.bucket, roots, signal: closing.signal };
    setPlanning(true);
    const plan = await planCopy(session, request).finally(() => setPlanning(false));
    setPlanned({ plan, to });
    if (plan.steps.every(({ existing }) => existing === undefined)) run(plan, plan.steps);
  };

  const { verb, done } = words[mode];
  const skipped = (planned?.plan.steps.length ?? 0) - chosen.total;
  return (
    <Dialog
      title={`${verb} ${single === undefined ? counted(entries.length, 'item') : nameOf(single)}`}
      onClose={props.onClose}
    >
      {planned === undefined ? (
        <Form verb={verb} onSubmit={submit}>
          {mode !== 'rename' && (
            <TargetFields session={session} home={from.bucket} value={typed} onInput={setTyped} />
          )}
          {single !== undefined && (
            <label>
              {mode === 'rename' ? 'New name' : 'Name'}
              <input
                name="name"
                defaultValue={nameOf(single)}
                required
                autofocus={mode === 'rename'}
                autocomplete="off"
                autocapitalize="off"
              />
            </label>
          )}
          <PublicNotice session={session} bucket={to.bucket} />
          <small>
            Headers, metadata, tags and encryption are kept. Old versions, retention, legal holds and ACLs
            stay behind.
            {mode !== 'copy' &&
              " Each object is copied first and then deleted. Links, keys, policies and lifecycle rules that name the old path don't follow."}
          </small>
          {isPlanning && <p role="status">Looking at the source and the target…</p>}
        </Form>
      ) : progress === undefined ? (
        <Conflicts plan={planned.plan} onDecided={(steps) => run(planned.plan, steps)} />
      ) : (
        <JobReport progress={progress} done={done} {...chosen} onClose={props.onClose}>
          {skipped > 0 && (
            <p>
              {counted(skipped, 'object')} {skipped === 1 ? 'was' : 'were'} skipped.
            </p>
          )}
          {(progress.signal.aborted || progress.error !== undefined) && (
            <p class="notice warn">Objects that were under way may be in both places.</p>
          )}
          <a class="button" href={hrefOf('buckets', { ...planned.to })} onClick={props.onClose}>
            Open the target
          </a>
        </JobReport>
      )}
    </Dialog>
  );
}

function TargetFields(props: {
  readonly session: Session;
  /** Bucket of the source. */
  readonly home: string;
  readonly value: Folder;
  readonly onInput: (value: Folder) => void;
}): VNode {
  const { session, value } = props;
  const { bucket } = value;
  const prefix = value.prefix.slice(0, value.prefix.lastIndexOf('/') + 1);
  const listId = useId();
  const buckets = useLoaded((signal) => reachableBuckets(session, signal), []);
  // These are only suggestions, so a failure to load them isn't shown.
  const folders = useLoaded(
    (signal) => listPage(session, { bucket, prefix, delimiter: '/', token: '', signal }),
    [bucket, prefix],
  );
  const reachable = buckets.value?.buckets ?? [];
  const names = new Set([props.home, ...reachable.map(({ name }) => name)]);
  const publicNames = new Set(reachable.flatMap((one) => (one.public === true ? one.name : [])));
  return (
    <>
      <label>
        To bucket
        <select
          value={bucket}
          onChange={(event) => props.onInput({ bucket: event.currentTarget.value, prefix: '' })}
        >
          {[...names].map((name) => (
            <option key={name} value={name}>
              {name}
              {publicNames.has(name) && ' (public)'}
            </option>
          ))}
        </select>
        {buckets.error !== undefined && <small>Other buckets can't be listed: {buckets.error}</small>}
      </label>
      <label>
        To folder
        <input
          list={listId}
          value={value.prefix}
          placeholder="The top of the bucket"
          autofocus
          autocomplete="off"
          autocapitalize="off"
          onInput={(event) => props.onInput({ bucket, prefix: event.currentTarget.value })}
        />
      </label>
      <datalist id={listId}>
        {folders.value?.entries.map(
          ({ key, object }) => object === undefined && <option key={key} value={key} />,
        )}
      </datalist>
    </>
  );
}

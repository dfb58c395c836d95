import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { DescribedPreview, DescribedUndoJob } from '../../admin/undo/api.ts';
import { undoLines, wholePreview } from '../../base/text/undo_changes.ts';
import type { Session } from '../api/session.ts';
import { Input } from '../bucket_settings/inputs.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Name } from '../ui/parts.tsx';

interface Order {
  readonly prefix: string;
  readonly exact?: boolean;
  readonly to?: string;
  readonly ago_s?: number;
}

export function urlOf(bucket: string): string {
  return `/undo/buckets/${encodeURIComponent(bucket)}`;
}

export function MomentDialog(props: {
  readonly prefix: string;
  readonly onChosen: (order: Order) => void;
  readonly onClose: () => void;
}): VNode {
  const [prefix, setPrefix] = useState(props.prefix);
  const [minutes, setMinutes] = useState('10');
  return (
    <Dialog title="Go back to a moment" onClose={props.onClose}>
      <Form
        verb="Show what would change"
        onSubmit={() => props.onChosen({ prefix, ago_s: Number(minutes) * 60 })}
      >
        <Input label="Minutes ago" kind="number" isRequired value={minutes} onInput={setMinutes} />
        <Input
          label="Only names that begin with"
          placeholder="All objects"
          value={prefix}
          onInput={setPrefix}
        />
      </Form>
    </Dialog>
  );
}

/** Shows what an undo would change, and starts it. */
export function UndoDialog(props: {
  readonly session: Session;
  readonly bucket: string;
  readonly order: Order;
  readonly onClose: () => void;
}): VNode {
  const { session, bucket, onClose } = props;
  const [order, setOrder] = useState(props.order);
  const { ago_s: _, ...scope } = order;
  const loaded = useLoaded(
    async (signal) => {
      const read = (body: object): Promise<DescribedPreview> =>
        session.post(`${urlOf(bucket)}/preview`, body, signal);
      const first = await read(order);
      return wholePreview(first, (after) => read({ ...scope, to: first.to, after }));
    },
    [order],
  );
  const body = ({
    to,
    counts,
    examples,
    problems,
    notes,
    younger,
    creates_bucket: creates,
  }: DescribedPreview): VNode => {
    const changes = undoLines(counts);
    const later = younger !== null && order.exact !== true && (
      <p class="notice warn bar">
        <span class="grow">
          Some objects were written after that moment, and have been deleted or overwritten too.
        </span>
        <button type="button" onClick={() => setOrder({ ...scope, to: younger })}>
          Go back to {readableTime(younger)} instead
        </button>
      </p>
    );
    if (changes.length === 0 && !(creates && younger === null)) {
      return (
        <>
          <p>Nothing that was there on {readableTime(to)} is missing or different now.</p>
          {later}
        </>
      );
    }
    return (
      <Form
        verb="Bring back"
        onSubmit={() => session.post(`${urlOf(bucket)}/job`, { ...scope, to }).then(onClose)}
      >
        <p>Going back to {readableTime(to)} changes this. Objects that have been added since stay.</p>
        <Lines lines={[...(creates ? ['the bucket itself back'] : []), ...changes]} />
        <Lines lines={[...examples.map(({ key }) => key), ...problems]} />
        {notes.map((note) => (
          <p class="notice quiet">{note}</p>
        ))}
        {later}
      </Form>
    );
  };
  return (
    <Dialog title={`Bring back ${bucket}/${order.prefix}`} onClose={onClose}>
      <When loaded={loaded}>{body}</When>
    </Dialog>
  );
}

export function JobNotice({ job }: { readonly job: DescribedUndoJob }): VNode {
  const { state, counts, problems, waiting } = job;
  const tone = { running: 'quiet', done: 'good', incomplete: 'bad', cancelled: 'warn' }[state];
  return (
    <div class={`notice ${tone}`} role="status">
      <p>
        {job.target === job.bucket
          ? `The undo to ${readableTime(job.to)} is ${state}: ${undoLines(counts).join(', ') || `no object changed${state === 'running' ? ' yet' : ''}`}.`
          : `The copy of ${readableTime(job.to)} into the bucket ${job.target} is ${state}. It doesn't change this bucket.`}
      </p>
      <Lines lines={[...(waiting === null ? [] : [waiting]), ...problems]} />
    </div>
  );
}

function Lines({ lines }: { readonly lines: readonly string[] }): VNode | null {
  return lines.length === 0 ? null : (
    <ul>
      {lines.map((line) => (
        <li>
          <Name text={line} />
        </li>
      ))}
    </ul>
  );
}

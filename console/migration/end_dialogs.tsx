/** The two ways in which a migration ends. */
import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { Select } from '../bucket_settings/inputs.tsx';
import { CountResult, deletesNothing, useCount, type Run } from '../bucket_settings/lifecycle_preview.tsx';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import type { DialogProps } from './steps.tsx';

/** Counts what the source's lifecycle rules would delete, and asks for the bucket's name if anything may be lost. */
export function FinishDialog({ session, migration, onClose }: DialogProps): VNode {
  const url = `/migrations/${migration.bucket}`;
  const [lifecycle, setLifecycle] = useState(migration.has_lifecycle ? 'start' : undefined);
  const next: Run['next'] = (marker, signal) => {
    const query = marker === undefined ? '' : `?marker=${encodeURIComponent(marker)}`;
    return session.json(`${url}/lifecycle-preview${query}`, { signal });
  };
  const run = useMemo(
    () => (lifecycle === 'start' ? { next, stop: new AbortController() } : undefined),
    [lifecycle],
  );
  const count = useCount(run);
  const hasLosses = migration.state === 'different';
  const mayDelete = run !== undefined && !deletesNothing(count);
  const finish = (): Promise<void> =>
    session.post(`${url}/finish`, { lifecycle, accept_losses: hasLosses }).then(onClose);
  const effect = (
    <p>This store stops using the source. Whatever is written there afterwards never arrives.</p>
  );
  const form =
    hasLosses || mayDelete ? (
      <DestroyForm
        verb={mayDelete ? 'Finish and delete' : 'Finish'}
        name={migration.bucket}
        onConfirmed={finish}
      >
        {effect}
      </DestroyForm>
    ) : (
      <Form verb="Finish" onSubmit={finish}>
        {effect}
      </Form>
    );
  return (
    <Dialog title={`Finish the move of ${migration.bucket}?`} onClose={onClose}>
      {hasLosses && (
        <p class="notice bad">
          The report has {counted(migration.problems, 'problem')}. Versions that haven't arrived will be
          missing here for good.
        </p>
      )}
      {lifecycle !== undefined && (
        <Select
          label="Lifecycle rules of the source"
          options={[
            ['start', 'Start them here'],
            ['drop', 'Leave them out'],
          ]}
          value={lifecycle}
          onInput={setLifecycle}
        />
      )}
      {run !== undefined && <CountResult {...count} />}
      {run !== undefined && count.state === 'running' ? (
        <button onClick={() => run.stop.abort()}>Stop counting</button>
      ) : (
        form
      )}
    </Dialog>
  );
}

export function CancelDialog({ session, migration: { bucket }, onClose }: DialogProps): VNode {
  const cancel = (): Promise<void> =>
    session.send(`/migrations/${bucket}`, { method: 'DELETE' }).then(onClose);
  return (
    <Dialog title={`Give up the move of ${bucket}?`} onClose={onClose}>
      <DestroyForm verb="Give up" name={bucket} onConfirmed={cancel}>
        <p>
          The bucket keeps what clients wrote and what has arrived, which may be an older version of an
          object. All other objects disappear from it, and stay at the source. If you continue the move later,
          deleted objects can return.
        </p>
      </DestroyForm>
    </Dialog>
  );
}

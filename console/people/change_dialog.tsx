/** The dialog through which every change in this section goes. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { messageOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import type { Entity, Step } from './entities.ts';
import { concernsSelf } from './own_access.ts';

export type Field = (name: string) => string;

export interface Change {
  readonly title: string;
  readonly verb: string;
  readonly body: ComponentChildren;
  readonly isLarge?: boolean;
  /** Text that the person must type, because the change destroys something. */
  readonly confirmation?: string;
  /** Entities whose rights change. If the person's own depend on one of them, the dialog asks once more. */
  readonly affects?: (field: Field) => readonly Entity[];
  readonly steps: (field: Field) => readonly Step[] | Promise<readonly Step[]>;
  /** Returns the address to go to afterwards. */
  readonly next?: (field: Field) => string;
}

export type Ask = (change: Change) => void;

/** Returns a function that opens the dialog for a change, and the dialog to render. */
export function useChange(session: Session, onChanged: () => void): readonly [Ask, VNode | undefined] {
  const [change, setChange] = useState<Change>();
  const onClose = (): void => setChange(undefined);
  return [setChange, change && <ChangeDialog {...{ session, change, onChanged, onClose }} />];
}

/** Button that opens the dialog for a change. */
export function Offer(props: {
  readonly ask: Ask;
  readonly label: string;
  readonly change: () => Change;
}): VNode {
  return (
    <button type="button" onClick={() => props.ask(props.change())}>
      {props.label}
    </button>
  );
}

function ChangeDialog(props: {
  readonly session: Session;
  readonly change: Change;
  readonly onChanged: () => void;
  readonly onClose: () => void;
}): VNode {
  const { session, change, onChanged, onClose } = props;
  const [isOwn, setOwn] = useState(false);
  const [progress, setProgress] = useState<{ readonly value: number; readonly max: number }>();
  /** Words of the steps that have succeeded, by their ID. A second attempt leaves them out. */
  const [done] = useState(() => new Map<string, string>());
  const [closed] = useState(() => new AbortController());
  useLayoutEffect(() => () => closed.abort(), []);

  const submit = async (field: Field): Promise<void> => {
    if (field('accepted') === '' && (await concernsSelf(session, change.affects?.(field) ?? []))) {
      setOwn(true);
      throw new Error('This changes your own access, and may lock you out. Nothing was changed yet.');
    }
    const wanted = await change.steps(field);
    const ids = new Set(wanted.map(idOf));
    const outdated = [...done].flatMap(([id, words]) => (ids.has(id) ? [] : [words]));
    if (outdated.length > 0) {
      const report = listed('These steps are done, but the form now says otherwise', outdated);
      throw new Error(`Nothing more was changed.${report} Restore those fields, or close the dialog.`);
    }
    const steps = wanted.filter((step) => !done.has(idOf(step)));
    for (const [at, step] of steps.entries()) {
      if (closed.signal.aborted) break;
      setProgress({ value: at, max: steps.length });
      try {
        await step.run();
      } catch (error) {
        setProgress(undefined);
        if (done.size === 0 && steps.length === 1) throw error;
        onChanged();
        const left = steps.slice(at + 1).map(({ words }) => words);
        const report = `${listed('Done', [...done.values()])}${listed('Not tried', left)}`;
        throw new Error(`Could not ${step.words}: ${messageOf(error).replace(/\.$/, '')}.${report}`, {
          cause: error,
        });
      }
      done.set(idOf(step), step.words);
    }
    if (change.next === undefined || closed.signal.aborted) onChanged();
    else location.assign(change.next(field));
    if (!closed.signal.aborted) onClose();
  };
  const fields = (
    <>
      {change.body}
      {isOwn && (
        <label class="warn">
          <input type="checkbox" name="accepted" required />I know that this may lock me out
        </label>
      )}
      {progress !== undefined && progress.max > 5 && (
        <label>
          {progress.value} of {progress.max} steps are done. Close the dialog to stop.
          <progress {...progress} />
        </label>
      )}
    </>
  );
  return (
    <Dialog title={change.title} class={change.isLarge === true ? 'large' : ''} onClose={onClose}>
      {change.confirmation === undefined ? (
        <Form verb={change.verb} onSubmit={submit}>
          {fields}
        </Form>
      ) : (
        <DestroyForm verb={change.verb} name={change.confirmation} onConfirmed={submit}>
          {fields}
        </DestroyForm>
      )}
    </Dialog>
  );
}

function idOf({ words, input }: Step): string {
  return JSON.stringify([words, input]);
}

function listed(label: string, steps: readonly string[]): string {
  const more = steps.length > 8 ? `; and ${steps.length - 8} more` : '';
  return steps.length === 0 ? '' : ` ${label}: ${steps.slice(0, 8).join('; ')}${more}.`;
}

/** The dialog through which every change in this room goes. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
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
  const origin = useRef<HTMLElement | null>(null);
  // A change can remove the button that began it. The focus then goes to the part of the page that held the button.
  useLayoutEffect(() => {
    if (change !== undefined || origin.current === null || document.activeElement !== document.body) return;
    focusOn(origin.current);
    origin.current = null;
  });
  const ask: Ask = (next) => {
    origin.current = document.activeElement?.closest('section, main') ?? null;
    setChange(next);
  };
  const onClose = (): void => setChange(undefined);
  return [ask, change && <ChangeDialog {...{ session, change, onChanged, onClose }} />];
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
  /** Steps that have succeeded. A second attempt leaves them out. */
  const [done] = useState(() => new Set<string>());
  const [closed] = useState(() => new AbortController());
  useLayoutEffect(() => () => closed.abort(), []);

  const submit = async (field: Field): Promise<void> => {
    if (field('accepted') === '' && (await concernsSelf(session, change.affects?.(field) ?? []))) {
      setOwn(true);
      throw new Error('This changes your own access, and may lock you out. Nothing was changed yet.');
    }
    const steps = (await change.steps(field)).filter(({ words }) => !done.has(words));
    for (const [at, { words, run }] of steps.entries()) {
      if (closed.signal.aborted) break;
      setProgress({ value: at, max: steps.length });
      try {
        await run();
      } catch (error) {
        setProgress(undefined);
        if (done.size === 0 && steps.length === 1) throw error;
        onChanged();
        const left = steps.slice(at + 1).map((step) => step.words);
        const report = `${listed('Done', [...done])}${listed('Not tried', left)}`;
        throw new Error(`Could not ${words}: ${messageOf(error).replace(/\.$/, '')}.${report}`, {
          cause: error,
        });
      }
      done.add(words);
    }
    if (change.next === undefined || closed.signal.aborted) onChanged();
    else goTo(change.next(field));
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

function focusOn(part: HTMLElement | null): void {
  part?.setAttribute('tabindex', '-1');
  part?.focus({ preventScroll: true });
}

function goTo(address: string): void {
  addEventListener('hashchange', () => focusOn(document.querySelector('main')), { once: true });
  location.hash = address;
}

function listed(label: string, steps: readonly string[]): string {
  const more = steps.length > 8 ? `; and ${steps.length - 8} more` : '';
  return steps.length === 0 ? '' : ` ${label}: ${steps.slice(0, 8).join('; ')}${more}.`;
}

import type { ComponentChildren, VNode } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { visibleText } from '../../base/text/visible_text.ts';
import { useAction } from './hooks.ts';
import { IconButton } from './icon.tsx';
import { Alert, Name } from './parts.tsx';

/** Modal dialog. The browser traps the focus in it, closes it on Escape, and then restores the focus. */
export function Dialog(props: {
  readonly title: string;
  readonly class?: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}): VNode {
  const ref = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    dialog?.addEventListener('close', props.onClose);
    return () => {
      dialog?.removeEventListener('close', props.onClose);
      dialog?.close();
    };
  }, []);
  return (
    <dialog ref={ref} class={props.class} aria-labelledby={titleId}>
      <header class="bar">
        <h2 id={titleId} class="grow">
          <Name text={props.title} />
        </h2>
        <IconButton icon="close" label="Close" onClick={props.onClose} />
      </header>
      {props.children}
    </dialog>
  );
}

/** Form with one button, which shows the error of `onSubmit`. That function reads the fields by their names;
 * a box that isn't checked is empty. */
export function Form(props: {
  readonly verb: string;
  readonly isDestructive?: boolean;
  readonly onSubmit: (field: (name: string) => string) => Promise<void> | void;
  readonly children: ComponentChildren;
}): VNode {
  const action = useAction();
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        const data = new FormData(event.currentTarget);
        if (!action.isBusy)
          action.run(async () => props.onSubmit((name) => (data.get(name) as string | null) ?? ''));
      }}
    >
      {props.children}
      <Alert message={action.error} />
      <button class={props.isDestructive === true ? 'danger' : 'primary'} aria-disabled={action.isBusy}>
        {props.verb}
      </button>
    </form>
  );
}

/** Form for everything that destroys data. Its children say how much, and the person confirms by typing `name`. */
export function DestroyForm(props: {
  readonly verb: string;
  readonly name: string;
  readonly onConfirmed: (field: (name: string) => string) => Promise<void> | void;
  readonly children: ComponentChildren;
}): VNode {
  const name = visibleText(props.name);
  const submit = async (field: (name: string) => string): Promise<void> => {
    if (![name, props.name].includes(field('confirmation'))) throw new Error(`Type ${name} to confirm.`);
    await props.onConfirmed(field);
  };
  return (
    <Form verb={props.verb} isDestructive onSubmit={submit}>
      {props.children}
      <label>
        <span class="grow">
          Type{' '}
          <code>
            <Name text={props.name} />
          </code>{' '}
          to confirm
        </span>
        <input name="confirmation" required autofocus autocomplete="off" autocapitalize="off" />
      </label>
    </Form>
  );
}

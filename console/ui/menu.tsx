import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Code } from './code.tsx';
import { Dialog } from './dialog.tsx';
import { Icon } from './icon.tsx';

/** Button that discloses further buttons and links. Tab and the arrow keys move among them, and Escape closes it. */
export function Menu(props: { readonly label: string; readonly children: ComponentChildren }): VNode {
  const [isOpen, setOpen] = useState(false);
  const root = useRef<HTMLDivElement>(null);
  const list = useRef<HTMLDivElement>(null);
  const items = (): HTMLElement[] => [
    ...(list.current?.querySelectorAll<HTMLElement>(':scope > :is(a, button)') ?? []),
  ];
  useLayoutEffect(() => {
    if (!isOpen) return undefined;
    // The list is aligned with the right edge of its button, unless it would then leave the screen.
    if ((list.current?.getBoundingClientRect().left ?? 0) < 0) list.current?.classList.add('from-left');
    items()[0]?.focus();
    const closing = new AbortController();
    const closeOutside = ({ target }: Event): void =>
      setOpen(root.current?.contains(target as Node) === true);
    for (const type of ['pointerdown', 'focusin'])
      document.addEventListener(type, closeOutside, { signal: closing.signal });
    return () => closing.abort();
  }, [isOpen]);
  const close = (): void => {
    // A dialog that an item opens returns the focus to this button.
    root.current?.querySelector('button')?.focus();
    setOpen(false);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!isOpen || (step === undefined && event.key !== 'Escape')) return;
    event.preventDefault();
    const all = items();
    if (step === undefined) close();
    else all.at((all.indexOf(event.target as HTMLElement) + step) % all.length)?.focus();
  };
  return (
    <div ref={root} class="menu" onKeyDown={onKeyDown}>
      <button aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {props.label}
        <Icon name="down" />
      </button>
      <div ref={list} class={isOpen ? 'menu-items open' : 'menu-items'} onClickCapture={close}>
        {props.children}
      </div>
    </div>
  );
}

/** Item of a menu that offers a path for copying. */
export function CopyPath(props: {
  readonly path: string;
  readonly show: (dialog: VNode | undefined) => void;
}): VNode {
  const { path, show } = props;
  const dialog = (
    <Dialog title="Copy the path" onClose={() => show(undefined)}>
      <Code label="path" text={path} />
      <Code label="S3 URI" text={`s3://${path}`} />
    </Dialog>
  );
  return <button onClick={() => show(dialog)}>Copy the path</button>;
}

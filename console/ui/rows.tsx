import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { Icon, IconButton } from './icon.tsx';

/** Editable list of like items, such as rules. The focus moves into a new item, and to "Add" after a removal. */
export function Rows<T>(props: {
  /** Name of one item, such as `rule`. */
  readonly noun: string;
  readonly items: readonly T[];
  readonly fresh: () => T;
  readonly onInput: (items: T[]) => void;
  readonly max?: number | undefined;
  /** Shows each item on one line, without a frame. */
  readonly isCompact?: boolean;
  readonly children: (item: T, replace: (item: T) => void) => ComponentChildren;
}): VNode {
  const { noun, items, onInput, max = Infinity } = props;
  const list = useRef<HTMLDivElement>(null);
  const focus = useRef<string | undefined>(undefined);
  useLayoutEffect(() => {
    if (focus.current !== undefined) list.current?.querySelector<HTMLElement>(focus.current)?.focus();
    focus.current = undefined;
  });
  const add = (): void => {
    focus.current = ':scope > div:last-of-type :is(input, select, textarea)';
    onInput([...items, props.fresh()]);
  };
  const remove = (index: number): void => {
    focus.current = ':scope > button';
    onInput(items.toSpliced(index, 1));
  };
  return (
    <div ref={list} class={props.isCompact === true ? 'items compact' : 'items'}>
      {items.map((item, index) => (
        <div role="group" aria-label={`${noun} ${index + 1}`}>
          <div class="grow">{props.children(item, (next) => onInput(items.with(index, next)))}</div>
          <IconButton icon="trash" label={`Remove ${noun} ${index + 1}`} onClick={() => remove(index)} />
        </div>
      ))}
      {items.length < max && (
        <button type="button" onClick={add}>
          <Icon name="plus" />
          Add {noun}
        </button>
      )}
    </div>
  );
}

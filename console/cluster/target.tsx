import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { useRoute } from '../ui/route.ts';

/** Part of a page that takes the focus when the address names it with `show`. */
export function Target({
  id,
  children,
}: {
  readonly id: string;
  readonly children: ComponentChildren;
}): VNode {
  const ref = useRef<HTMLDivElement>(null);
  const isShown = useRoute().parameters.get('show') === id;
  useLayoutEffect(() => {
    if (isShown) ref.current?.focus();
  }, [isShown]);
  return (
    <div ref={ref} class="target" tabIndex={-1}>
      {children}
    </div>
  );
}

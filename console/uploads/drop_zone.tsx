import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { visibleText } from '../../base/text/visible_text.ts';
import { Empty } from '../ui/parts.tsx';

/** Accepts files that are dropped anywhere in the window, and shows their destination while they are dragged. */
export function DropZone(props: {
  readonly destination: string;
  readonly onDrop: (transfer: DataTransfer) => void;
}): VNode | null {
  // Each element reports entering and leaving, so the drag has left the window when both counts are equal.
  const [depth, setDepth] = useState(0);
  useLayoutEffect(() => {
    const listening = new AbortController();
    const listener = ({ type, dataTransfer }: DragEvent): void => {
      if (dataTransfer?.types.includes('Files') !== true) return;
      setDepth((before) => (type === 'drop' ? 0 : Math.max(0, before + (type === 'dragenter' ? 1 : -1))));
      if (type === 'drop') props.onDrop(dataTransfer);
    };
    for (const type of ['dragenter', 'dragleave', 'drop'] as const) {
      window.addEventListener(type, listener, { signal: listening.signal });
    }
    return () => listening.abort();
  }, [props.destination]);
  if (depth === 0) return null;
  return (
    <div class="drop">
      <Empty icon="upload" title="Drop to upload" hint={visibleText(props.destination)} />
    </div>
  );
}

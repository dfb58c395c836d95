import type { RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/** Height of a row; the same as in objects.css. */
const rowPx = 44;
/** Browsers cut off elements at 17 to 33 million device pixels, and a million rows need 44 million. */
const maxHeightPx = 4_000_000;
/** Distance from both ends within which positions aren't scaled, so that the list and its scroll bar end together. */
const edgePx = 100_000;
/** Longest step that counts as scrolling. A longer one comes from dragging the scroll bar. */
const maxStepPx = 2000;
const idleMs = 200;
const overscanRows = 12;

interface VirtualScroll {
  /** Range of the rows to render; `end` is exclusive. */
  readonly first: number;
  readonly end: number;
  readonly rowsPerScreen: number;
  readonly heightPx: number;
  /** Position of row `first` in the scrolled element. */
  readonly offsetPx: number;
  readonly onScroll: () => void;
  readonly reveal: (index: number) => void;
}

/** Converts a position between two scroll ranges. */
function scaled(position: number, { from, to }: { from: number; to: number }): number {
  if (from === to || position <= edgePx) return position;
  if (position >= from - edgePx) return to - (from - position);
  return Math.round(edgePx + ((position - edgePx) * (to - 2 * edgePx)) / (from - 2 * edgePx));
}

/**
 * Scrolls over more rows than an element can be high. Wheel and touch move the rows pixel for pixel, and the scroll bar
 * moves them in proportion. When scrolling stops, the scroll bar is moved to where the rows are.
 */
export function useVirtualScroll(viewport: RefObject<HTMLElement | null>, count: number): VirtualScroll {
  const [viewportPx, setViewportPx] = useState(0);
  const [, render] = useState({});
  // `listPx` is the position among all rows, and `elementPx` the element's `scrollTop`.
  const position = useRef({ listPx: 0, elementPx: 0 }).current;
  const heightPx = Math.min(count * rowPx, maxHeightPx);
  const listRange = Math.max(0, count * rowPx - viewportPx);
  const elementRange = Math.max(0, heightPx - viewportPx);

  const moveTo = (listPx: number): void => {
    if (viewport.current === null) return;
    position.listPx = Math.max(0, Math.min(listRange, listPx));
    viewport.current.scrollTop = scaled(position.listPx, { from: listRange, to: elementRange });
    position.elementPx = viewport.current.scrollTop;
    render({});
  };
  const onScroll = (): void => {
    const elementPx = viewport.current?.scrollTop ?? 0;
    const stepPx = elementPx - position.elementPx;
    if (stepPx === 0) return;
    const isStep = listRange > elementRange && Math.abs(stepPx) <= maxStepPx && elementPx > 0;
    position.listPx = isStep
      ? position.listPx + stepPx
      : scaled(elementPx, { from: elementRange, to: listRange });
    position.elementPx = elementPx;
    render({});
  };

  useLayoutEffect(() => {
    const observer = new ResizeObserver(() => setViewportPx(viewport.current?.clientHeight ?? 0));
    if (viewport.current !== null) observer.observe(viewport.current);
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => {
    if (listRange === elementRange && position.listPx === position.elementPx) return undefined;
    const timer = setTimeout(() => {
      // The browser may have scrolled without having sent the event yet.
      onScroll();
      const targetPx = scaled(position.listPx, { from: listRange, to: elementRange });
      const isNearEnd = Math.min(targetPx, elementRange - targetPx) <= edgePx;
      // Setting the position can cancel a scroll that is just starting, so a drift too small to see is left alone.
      if (Math.abs(targetPx - position.elementPx) > (isNearEnd ? 1 : maxStepPx)) moveTo(position.listPx);
    }, idleMs);
    return () => clearTimeout(timer);
  }, [position.listPx, listRange]);

  const first = Math.max(0, Math.floor(Math.min(position.listPx, listRange) / rowPx) - overscanRows);
  const rowsPerScreen = Math.max(1, Math.floor(viewportPx / rowPx));
  return {
    first,
    end: Math.min(count, first + rowsPerScreen + 2 * overscanRows),
    rowsPerScreen,
    heightPx,
    offsetPx: first * rowPx - position.listPx + position.elementPx,
    onScroll,
    reveal: (index) =>
      moveTo(Math.min(index * rowPx, Math.max(position.listPx, (index + 1) * rowPx - viewportPx))),
  };
}

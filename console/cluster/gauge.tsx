import type { VNode } from 'preact';

/** From this fill on, the bar stands out. Whether a disk is full is for the server to say. */
const highPercent = 90;

/** Draws how full something is. An unknown fill is hatched, so that it doesn't look empty. The caller adds the words. */
export function Gauge({ percent }: { readonly percent: number | undefined }): VNode {
  if (percent === undefined) return <span class="gauge unknown" />;
  return <span class={percent >= highPercent ? 'gauge high' : 'gauge'} style={{ '--fill': `${percent}%` }} />;
}

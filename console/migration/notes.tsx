import type { VNode } from 'preact';
import { Name, type Tone } from '../ui/parts.tsx';

/** Shows messages of the server under a title, if there are any. */
export function Notes(props: {
  readonly title: string;
  readonly tone: Tone;
  readonly lines: readonly string[];
}): VNode | null {
  return props.lines.length === 0 ? null : (
    <div class={`notice notes ${props.tone}`}>
      <strong>{props.title}</strong>
      <ul>
        {props.lines.map((line) => (
          <li>
            <Name text={line} />
          </li>
        ))}
      </ul>
    </div>
  );
}

import type { VNode } from 'preact';
import { visibleText } from '../../base/visible_text.ts';
import { Badge } from '../ui/parts.tsx';
import { sentencesOf } from './sentences.ts';

/** Shows the statements of a stored policy in plain words. */
export function PolicySummary({ document }: { readonly document: string }): VNode {
  return (
    <ul class="people-rows">
      {sentencesOf(document).map(({ isAllowing, text }) => (
        <li class="bar">
          <Badge tone={isAllowing ? 'good' : 'bad'}>{isAllowing ? 'Allow' : 'Deny'}</Badge>
          <p class="grow sentence">{visibleText(text)}</p>
        </li>
      ))}
    </ul>
  );
}

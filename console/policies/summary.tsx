import type { VNode } from 'preact';
import { Badge, Name } from '../ui/parts.tsx';
import { sentencesOf, type Rights } from './sentences.ts';

/** Shows a stored policy, or grants, in plain words. */
export function PolicySummary(rights: Rights): VNode {
  return (
    <ul class="stack sentences">
      {sentencesOf(rights).map(({ isAllowing, who, what, where, when }) => (
        <li>
          <Badge tone={isAllowing ? 'good' : 'bad'}>{isAllowing ? 'May' : 'May not'}</Badge>
          <div class="grow">
            <Name text={what} />
            <br />
            <small>
              <Name text={[who && `for ${who}`, where, when && `if ${when}`].filter(Boolean).join(', ')} />
            </small>
          </div>
        </li>
      ))}
    </ul>
  );
}

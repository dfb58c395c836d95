import type { VNode } from 'preact';
import type { AnswerOf } from '../../admin/http/route.ts';
import type { transitionClasses } from '../../admin/tiers/api.ts';
import { childrenOf, element, find, type Xml } from '../api/xml.ts';
import type { Loaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Choice, Each, Either, Text, type At } from './fields.tsx';
import { More } from './inputs.tsx';

export type StorageClasses = AnswerOf<(typeof transitionClasses)['GET /account/storage-classes']>;

/** The transitions of a lifecycle rule. */
export function Transitions({
  at,
  classes,
}: {
  readonly at: At;
  readonly classes: Loaded<StorageClasses>;
}): VNode {
  const isUsed = childrenOf(at.value, 'Transition', 'NoncurrentVersionTransition').length > 0;
  return (
    <More label="Move to another storage class" isUsed={isUsed}>
      <When loaded={classes}>{(known) => <Moves at={at} {...known} />}</When>
    </More>
  );
}

function Moves({ at, classes }: StorageClasses & { readonly at: At }): VNode {
  const options = classes.map(({ name, tier }) => [name, tier ? `${name} (tier)` : name] as const);
  const other = classes.find(({ name }) => name !== 'STANDARD');
  const fresh = (name: string, age: string): Xml =>
    element(name, [element(age, '30'), element('StorageClass', other?.name)]);
  return (
    <>
      {other === undefined && (
        <p class="notice warn">
          This store has no other class yet. An administrator can add a tier under Remotes.
        </p>
      )}
      <Each at={at} noun="move" fresh={fresh('Transition', 'Days')}>
        {(move) => (
          <div class="pair">
            <Choice at={move} path="StorageClass" label="Move objects to" options={options} />
            <Either
              at={move}
              label="When"
              options={[
                [element('Days', '30'), 'By age'],
                [element('Date'), 'From a date on'],
              ]}
            />
            {find(move.value, 'Date') === undefined ? (
              <Text at={move} path="Days" label="Days after upload" kind="number" isRequired />
            ) : (
              <Text at={move} path="Date" label="Date (UTC)" kind="date" isRequired />
            )}
          </div>
        )}
      </Each>
      <Each
        at={at}
        noun="move of old versions"
        fresh={fresh('NoncurrentVersionTransition', 'NoncurrentDays')}
      >
        {(move) => (
          <div class="pair">
            <Choice at={move} path="StorageClass" label="Move old versions to" options={options} />
            <Text at={move} path="NoncurrentDays" label="Days after replacement" kind="number" isRequired />
            <Text
              at={move}
              path="NewerNoncurrentVersions"
              label="Except the newest"
              kind="number"
              placeholder="None"
            />
          </div>
        )}
      </Each>
      {classes.some(({ tier }) => tier) && (
        <small>By default, objects under 128 KiB move to a tier only if the rule names a size.</small>
      )}
    </>
  );
}

import type { VNode } from 'preact';
import { textOf } from '../api/http.ts';
import { Card, Facts } from '../ui/parts.tsx';
import { TagFields, type Pair } from '../ui/tag_fields.tsx';
import { Offer, type Change } from './change_dialog.tsx';
import type { Described } from './detail.tsx';
import { callOn, type Step } from './entities.ts';
import { Held } from './fields.tsx';

const maxTags = 50;

export function Tags({ session, entity, answer, ask }: Described): VNode {
  const tags = Array.from(answer.querySelectorAll('Tags > member'), (tag): Pair => [
    textOf(tag, 'Key'),
    textOf(tag, 'Value'),
  ]);
  const steps = (pairs: readonly Pair[]): Step[] => {
    const gone = tags.filter(([old]) => !pairs.some(([key]) => key.toLowerCase() === old.toLowerCase()));
    const removed = gone.map(([key], at): Pair => [`TagKeys.member.${at + 1}`, key]);
    const set = pairs.flatMap(([key, value], at): Pair[] => [
      [`Tags.member.${at + 1}.Key`, key],
      [`Tags.member.${at + 1}.Value`, value],
    ]);
    const step = (words: string, action: string, fields: readonly Pair[]): Step[] =>
      fields.length === 0
        ? []
        : [{ words, run: () => callOn(session, { entity, action, ...Object.fromEntries(fields) }) }];
    const setting = step(`set ${pairs.map((pair) => pair.join('=')).join(', ')}`, 'Tag*', set);
    const removing = step(`remove ${gone.map(([key]) => key).join(', ')}`, 'Untag*', removed);
    // New tags can be refused, so they go first unless they need the room of the old ones.
    return pairs.length + gone.length > maxTags ? [...removing, ...setting] : [...setting, ...removing];
  };
  const editing: Change = {
    title: 'Tags',
    verb: 'Save',
    body: (
      <Held name="tags" initial={tags}>
        {(pairs, set) => <TagFields pairs={pairs} onInput={set} max={maxTags} />}
      </Held>
    ),
    steps: (field) => steps(JSON.parse(field('tags')) as Pair[]),
  };
  return (
    <Card
      title="Tags"
      hint="Conditions in policies can test them."
      actions={<Offer ask={ask} label="Edit" change={() => editing} />}
    >
      {tags.length === 0 ? <p class="quiet">None.</p> : <Facts rows={tags} />}
    </Card>
  );
}

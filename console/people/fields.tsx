/** Fields for the dialog of a change. Those with a state of their own put it into a hidden input. */
import type { ComponentChildren, ComponentProps, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Session } from '../api/session.ts';
import { PolicyEditor } from '../policies/editor.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { Filter, hasText, useSelection } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import { Name } from '../ui/parts.tsx';
import type { Field } from './change_dialog.tsx';
import { isBuiltIn, isExternal, keyOf, kinds, listAll, nameOf, type Entity, type Kind } from './entities.ts';

/** Choices that a picker shows at once. */
const maxChoices = 100;

/** Keeps a value for its children, and gives it to the form as JSON. */
export function Held<T>(props: {
  readonly name: string;
  readonly initial: T;
  readonly children: (value: T, set: (value: T) => void) => ComponentChildren;
}): VNode {
  const [value, set] = useState(props.initial);
  return (
    <>
      {props.children(value, set)}
      <input type="hidden" name={props.name} value={JSON.stringify(value)} />
    </>
  );
}

export function NameField({ max = 128 }: { readonly max?: number }): VNode {
  return (
    <label>
      Name
      <input
        name="name"
        required
        autofocus
        maxLength={max}
        pattern="[\w+=,.@\-]+"
        title="Letters, digits and _+=,.@-"
        autocomplete="off"
        autocapitalize="off"
      />
      <small>Letters, digits and _+=,.@-</small>
    </label>
  );
}

export function DescriptionField({ value = '' }: { readonly value?: string }): VNode {
  return (
    <label>
      Description (optional)
      <input name="description" maxLength={1000} defaultValue={value} autocomplete="off" />
    </label>
  );
}

export function PolicyField({
  initial = '',
  ...props
}: Omit<ComponentProps<typeof PolicyEditor>, 'value' | 'onInput'> & {
  readonly initial?: string | undefined;
}): VNode {
  return (
    <Held name="document" initial={initial}>
      {(value, set) => <PolicyEditor {...props} value={value} onInput={set} />}
    </Held>
  );
}

export function policyOf(field: Field): string {
  const text = JSON.parse(field('document')) as string;
  if (text.trim() === '') throw new Error('Write a policy, or start from a template.');
  return text;
}

/** Lets the person choose among all entities of a kind. */
export function Picker(props: {
  readonly session: Session;
  readonly kind: Kind;
  readonly except?: readonly Entity[];
  readonly isSingle?: boolean;
}): VNode {
  const { session, kind, except = [], isSingle = false } = props;
  const { plural } = kinds[kind];
  const [filter, setFilter] = useState('');
  const { ids: chosen, toggle, set } = useSelection();
  const loaded = useLoaded(async () => {
    const taken = new Set(except.map(keyOf));
    return (await listAll(session, kind)).filter((one) => !taken.has(keyOf(one)) && !isExternal(one));
  }, [kind]);
  const choices = (all: readonly Entity[]): VNode => {
    const matches = all.filter((one) => hasText(filter, [nameOf(one)]));
    return (
      <>
        {all.length > 8 && (
          <Filter label={`Filter ${plural.toLowerCase()}`} value={filter} onInput={setFilter} />
        )}
        <div class="picker">
          {matches.slice(0, maxChoices).map((one) => (
            <label key={one.id}>
              <input
                type={isSingle ? 'radio' : 'checkbox'}
                name={`${kind}-choice`}
                checked={chosen.includes(one.id)}
                onChange={() => (isSingle ? set([one.id]) : toggle(one.id))}
              />
              <Name text={nameOf(one)} />
              {isBuiltIn(one) && <small>built-in</small>}
            </label>
          ))}
          {matches.length === 0 && <p class="quiet">There are none to choose.</p>}
          {matches.length > maxChoices && <p class="quiet">Filter to see the others.</p>}
        </div>
      </>
    );
  };
  return (
    <fieldset>
      <legend>
        {plural} {chosen.length > 0 && <small>{chosen.length} chosen</small>}
      </legend>
      {loaded.isDenied ? (
        <p class="quiet">To choose some, you need iam:List{plural}.</p>
      ) : (
        <When loaded={loaded}>{choices}</When>
      )}
      <input type="hidden" name={kind} value={JSON.stringify(chosen)} />
    </fieldset>
  );
}

/** Returns the choices in the pickers of these kinds. */
export function picked(field: Field, ...among: readonly Kind[]): Entity[] {
  return among.flatMap((kind) => (JSON.parse(field(kind)) as string[]).map((id) => ({ kind, id })));
}

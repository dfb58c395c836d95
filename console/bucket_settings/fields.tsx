/** Fields that each edit one part of an XML element, and leave the rest of it as it is. */
import type { ComponentChildren, VNode } from 'preact';
import { Rows } from '../ui/rows.tsx';
import { TagFields } from '../ui/tag_fields.tsx';
import { childrenOf, element, find, textAt, withAt, withChildren, type Xml } from '../api/xml.ts';
import { Checkbox, including, Input, Select, type InputProps, type Options } from './inputs.tsx';

/** An element, and the way to replace it. */
export interface At {
  readonly value: Xml;
  readonly onInput: (value: Xml) => void;
}

/** Returns the element at a path. It is in the document only while it has children. */
export function inside({ value, onInput }: At, path: string): At {
  return {
    value: find(value, path) ?? leaf(path, ''),
    onInput: (next) => onInput(withAt(value, path, next.children.length === 0 ? undefined : next)),
  };
}

export function leaf(path: string, text: string): Xml {
  return element(path.slice(path.lastIndexOf('/') + 1), text);
}

/** Text of the element at a path. An empty field removes the element, unless it is required or `keepsEmpty`. */
export function Text(
  props: InputProps & { readonly at: At; readonly path: string; readonly keepsEmpty?: boolean },
): VNode {
  const { at, path, kind } = props;
  const keepsEmpty = props.keepsEmpty ?? props.isRequired === true;
  const value = textAt(at.value, path);
  const put = (text: string): void => {
    const written = kind === 'date' && text !== '' ? `${text}T00:00:00Z` : text;
    at.onInput(withAt(at.value, path, text === '' && !keepsEmpty ? undefined : leaf(path, written)));
  };
  return <Input {...props} value={kind === 'date' ? value.slice(0, 10) : value} onInput={put} />;
}

/** Text of the element at a path, as a choice. The empty value removes the element. */
export function Choice(props: {
  readonly at: At;
  readonly path: string;
  readonly label: string;
  readonly options: Options;
}): VNode {
  const { at, path } = props;
  const put = (text: string): void =>
    at.onInput(withAt(at.value, path, text === '' ? undefined : leaf(path, text)));
  return <Select {...props} value={textAt(at.value, path)} onInput={put} />;
}

/** Choice between children that exclude each other. Each option has the child with which it begins, or none. */
export function Either(props: {
  readonly at: At;
  readonly label: string;
  readonly options: readonly (readonly [child: Xml | undefined, label: string])[];
}): VNode {
  const { at, options } = props;
  const fresh = options.flatMap(([child]) => child ?? []);
  const names = fresh.map(({ name }) => name);
  return (
    <Select
      label={props.label}
      options={options.map(([child, label]) => [child?.name ?? '', label])}
      value={childrenOf(at.value, ...names)[0]?.name ?? ''}
      onInput={(chosen) =>
        at.onInput(
          withChildren(
            at.value,
            names,
            fresh.filter(({ name }) => name === chosen),
          ),
        )
      }
    />
  );
}

export function isTrue(parent: Xml, path: string): boolean {
  return textAt(parent, path).trim().toLowerCase() === 'true';
}

export function Flag({
  at,
  path,
  children,
}: {
  readonly at: At;
  readonly path: string;
  readonly children: ComponentChildren;
}): VNode {
  const put = (isOn: boolean): void => at.onInput(withAt(at.value, path, leaf(path, String(isOn))));
  return (
    <Checkbox isChecked={isTrue(at.value, path)} onInput={put}>
      {children}
    </Checkbox>
  );
}

/** Texts of the children with one name, as checkboxes. */
export function Checks(props: {
  readonly at: At;
  readonly name: string;
  readonly label: string;
  readonly options: Options;
}): VNode {
  const { at, name } = props;
  const chosen = childrenOf(at.value, name).map(({ text }) => text);
  const put = (texts: readonly string[]): void =>
    at.onInput(
      withChildren(
        at.value,
        [name],
        texts.map((text) => element(name, text)),
      ),
    );
  return (
    <fieldset>
      <legend>{props.label}</legend>
      {including(props.options, chosen).map(([value, label]) => (
        <Checkbox
          isChecked={chosen.includes(value)}
          onInput={(isOn) => put(isOn ? [...chosen, value] : chosen.filter((text) => text !== value))}
        >
          {label}
        </Checkbox>
      ))}
    </fieldset>
  );
}

/** Children that can be added and removed. `names` defaults to the name of a fresh one. */
export function Each(props: {
  readonly at: At;
  readonly noun: string;
  readonly fresh: Xml;
  readonly names?: readonly string[];
  readonly isCompact?: boolean;
  readonly children: (item: At) => ComponentChildren;
}): VNode {
  const { at, fresh, names = [fresh.name] } = props;
  return (
    <Rows
      noun={props.noun}
      isCompact={props.isCompact === true}
      items={childrenOf(at.value, ...names)}
      fresh={() => fresh}
      onInput={(items) => at.onInput(withChildren(at.value, names, items))}
    >
      {(value, onInput) => props.children({ value, onInput })}
    </Rows>
  );
}

/** Texts of the children with one name, as a list of fields. */
export function Texts(props: {
  readonly at: At;
  readonly name: string;
  readonly label: string;
  readonly noun: string;
  readonly placeholder: string;
}): VNode {
  const { name, noun } = props;
  return (
    <fieldset>
      <legend>{props.label}</legend>
      <Each isCompact at={props.at} noun={noun} fresh={element(name)}>
        {({ value, onInput }) => (
          <input
            required
            aria-label={noun}
            placeholder={props.placeholder}
            autocapitalize="off"
            value={value.text}
            onInput={({ currentTarget }) => onInput(element(name, currentTarget.value))}
          />
        )}
      </Each>
    </fieldset>
  );
}

/** The `Tag` children of an element. */
export function Tags({ at }: { readonly at: At }): VNode {
  return (
    <TagFields
      pairs={childrenOf(at.value, 'Tag').map((tag) => [textAt(tag, 'Key'), textAt(tag, 'Value')])}
      onInput={(pairs) => {
        const tags = pairs.map(([key, value]) =>
          element('Tag', [element('Key', key), element('Value', value)]),
        );
        at.onInput(withChildren(at.value, ['Tag'], tags));
      }}
    />
  );
}

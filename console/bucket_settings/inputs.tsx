/** Controls of the forms of settings. They know nothing of documents; see fields.tsx for those that do. */
import type { ComponentChildren, VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import { parseBytes } from '../../base/text/byte_sizes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { typedPrefix } from '../api/s3.ts';

/** Values with their labels. */
export type Options = readonly (readonly [value: string, label: string])[];

export interface InputProps {
  readonly label: string;
  readonly hint?: string;
  readonly placeholder?: string;
  readonly isRequired?: boolean;
  /** `bytes` takes sizes such as `10 GiB`. `folder` adds the final slash to what is typed. */
  readonly kind?: 'number' | 'days' | 'bytes' | 'date' | 'folder';
  readonly suggestions?: readonly string[] | undefined;
}

const patterns = {
  number: '\\d+',
  days: '0*[1-9]\\d*',
  bytes: '\\d+(\\.\\d+)?\\s*([KMGT]i?B|B)?',
  date: undefined,
  folder: undefined,
};
const expectations: Partial<Record<keyof typeof patterns, string>> = {
  days: 'A number of days, at least 1',
  bytes: 'A size such as 500 MiB or 2 GB',
};

/** Text field. Text that isn't a number or a size is passed on as it is, so that a mistake never counts as "no limit". */
export function Input(
  props: InputProps & { readonly value: string; readonly onInput: (value: string) => void },
): VNode {
  const { kind, value, hint, suggestions } = props;
  const id = useId();
  const [typed, setTyped] = useState('');
  const valueOf = (text: string): string =>
    kind === 'bytes' ? String(parseBytes(text) ?? text) : kind === 'folder' ? typedPrefix(text) : text;
  return (
    <div class="setting-field">
      <label>
        {props.label}
        <input
          type={kind === 'date' ? 'date' : 'text'}
          inputMode={kind === 'number' || kind === 'days' ? 'numeric' : undefined}
          pattern={kind && patterns[kind]}
          title={kind && expectations[kind]}
          required={props.isRequired}
          placeholder={props.placeholder}
          autocapitalize="off"
          list={suggestions && `${id}-list`}
          aria-describedby={hint && id}
          value={valueOf(typed) === value ? typed : kind === 'bytes' ? exactSize(value) : value}
          onInput={({ currentTarget }) => {
            setTyped(currentTarget.value);
            props.onInput(valueOf(currentTarget.value));
          }}
        />
      </label>
      {hint !== undefined && <small id={id}>{hint}</small>}
      {suggestions !== undefined && (
        <datalist id={`${id}-list`}>
          {suggestions.map((text) => (
            <option value={text} />
          ))}
        </datalist>
      )}
    </div>
  );
}

/** Writes a number of bytes with the largest unit that needs no rounding. */
export function exactSize(text: string): string {
  const bytes = Number(text);
  const unit = ['TiB', 'TB', 'GiB', 'GB', 'MiB', 'MB', 'KiB'].find(
    (name) => bytes % (parseBytes(`1${name}`) ?? 1) === 0,
  );
  return bytes > 0 && unit !== undefined ? `${bytes / (parseBytes(`1${unit}`) ?? 1)} ${unit}` : text;
}

/** Choice of one value. A value that isn't among the options is offered too, so that it is seen and kept. */
export function Select(props: {
  readonly label: string;
  readonly options: Options;
  readonly value: string;
  readonly onInput: (value: string) => void;
}): VNode {
  const id = useId();
  return (
    <div class="setting-field">
      <label for={id}>{props.label}</label>
      <select
        id={id}
        value={props.value}
        onChange={({ currentTarget }) => props.onInput(currentTarget.value)}
      >
        {including(props.options, [props.value]).map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
    </div>
  );
}

/** Adds the values that are not among the options. */
export function including(options: Options, values: readonly string[]): Options {
  const others = values.filter((value) => !options.some(([known]) => known === value));
  return [...options, ...others.map((value) => [value, visibleText(value) || 'Not set'] as const)];
}

export function Checkbox(props: {
  readonly isChecked: boolean;
  readonly onInput: (isChecked: boolean) => void;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <label>
      <input
        type="checkbox"
        checked={props.isChecked}
        onChange={({ currentTarget }) => props.onInput(currentTarget.checked)}
      />
      <span class="grow">{props.children}</span>
    </label>
  );
}

/** Fields that few people need. They are folded away unless one of them is in use. */
export function More(props: {
  readonly label: string;
  readonly isUsed: boolean;
  readonly children: ComponentChildren;
}): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <details open={isOpen || props.isUsed} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{props.label}</summary>
      <div class="setting-form">{props.children}</div>
    </details>
  );
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../../admin/connections/api.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { rightsFields, textOf, withTyped, type Field, type Table, type Variant } from './fields.ts';

/** Adds or changes a connection. */
export function ConnectionDialog(props: {
  readonly variant: Variant;
  readonly existing: Connection | undefined;
  readonly onSave: (table: Table) => Promise<void>;
  readonly onClose: () => void;
}): VNode {
  const { variant, existing } = props;
  const table = existing?.table ?? variant.fixed;
  const fields = variant.fields.filter(({ key }) => existing === undefined || key !== 'name');
  const ruleFields = variant.ruleFields && [...variant.ruleFields, ...rightsFields];
  const [rules, setRules] = useState(() =>
    ((table['rules'] ?? (existing === undefined ? [{}] : [])) as readonly Table[]).map((rule, id) => ({
      id,
      rule,
    })),
  );
  const save = (typed: (name: string) => string): Promise<void> =>
    props.onSave({
      ...withTyped(table, fields, typed),
      rules:
        ruleFields &&
        rules.map(({ id, rule }) => ({
          ...withTyped(rule, ruleFields, (key) => typed(`${id}.${key}`)),
          admin: typed(`${id}.admin`) !== '',
        })),
    });
  const addRule = (): void => setRules([...rules, { id: (rules.at(-1)?.id ?? -1) + 1, rule: {} }]);
  return (
    <Dialog
      title={existing === undefined ? `New ${variant.title}` : `Change ${existing.name}`}
      class={ruleFields === undefined && variant.fields.length <= 4 ? '' : 'large'}
      onClose={props.onClose}
    >
      <Form verb="Save" onSubmit={save}>
        <Inputs fields={fields} table={table} prefix="" />
        {ruleFields &&
          rules.map(({ id, rule }, at) => (
            <fieldset key={id} class="card" aria-label={`Rule ${at + 1}`}>
              <Inputs fields={ruleFields} table={rule} prefix={`${id}.`} />
              <div class="bar">
                <label class="grow">
                  <input type="checkbox" name={`${id}.admin`} defaultChecked={rule['admin'] === true} />
                  Is an administrator
                </label>
                <button type="button" onClick={() => setRules(rules.filter((other) => other.id !== id))}>
                  Remove rule
                </button>
              </div>
            </fieldset>
          ))}
        {ruleFields && (
          <div class="bar">
            <small class="grow">
              A person gets the rights of all rules that match, and is refused without any.
            </small>
            <button type="button" onClick={addRule}>
              Add rule
            </button>
          </div>
        )}
      </Form>
    </Dialog>
  );
}

export function Inputs(props: {
  readonly fields: readonly Field[];
  readonly table: Table;
  readonly prefix: string;
}): VNode {
  return (
    <div class="tiles">
      {props.fields.map((field) => (
        <div key={field.key}>
          <label>
            {field.label}
            <Input field={field} name={props.prefix + field.key} value={textOf(props.table[field.key])} />
          </label>
          {field.hint !== undefined && <small class="grow">{field.hint}</small>}
        </div>
      ))}
    </div>
  );
}

function Input(props: { readonly field: Field; readonly name: string; readonly value: string }): VNode {
  const { name, value } = props;
  const { example, type, choices, pattern, isRequired } = props.field;
  if (choices !== undefined) {
    return (
      <select name={name}>
        {choices.map((choice) => (
          <option key={choice} selected={choice === value}>
            {choice}
          </option>
        ))}
      </select>
    );
  }
  if (type === 'pem')
    return <textarea name={name} rows={2} defaultValue={value} autocomplete="off" spellcheck={false} />;
  return (
    <input
      name={name}
      {...(type === 'secret'
        ? { type: 'password', autocomplete: 'new-password' }
        : { type: 'text', autocomplete: 'off' })}
      defaultValue={value}
      placeholder={example}
      pattern={pattern}
      required={isRequired}
      autocapitalize="off"
    />
  );
}

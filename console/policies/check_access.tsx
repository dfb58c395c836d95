import type { VNode } from 'preact';
import { useId, useState } from 'preact/hooks';
import type { Draft } from '../../admin/access/api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Name } from '../ui/parts.tsx';
import { actionWords } from './actions.ts';
import { decide, type Decision } from './decide.ts';

interface Props {
  readonly session: Session;
  readonly user?: string | undefined;
  readonly bucket?: string | undefined;
  readonly draft?: Draft | undefined;
  /** Callers to suggest. */
  readonly callers?: readonly string[] | undefined;
}

/** Answers "may X do Y on Z, and why". It is no form of its own, so that it can stand inside one. */
export function CheckAccess({ session, user = '', bucket, draft, callers = [] }: Props): VNode {
  const id = useId();
  const [fields, setFields] = useState({
    caller: user,
    choice: 's3:GetObject',
    other: '',
    resource: bucket === undefined ? '' : `${bucket}/file.txt`,
  });
  const [values, setValues] = useState<Readonly<Record<string, string>>>({});
  const [asked, setAsked] = useState<{ readonly state: string }>();
  const given = Object.entries(values).filter(([, value]) => value !== '');
  // An answer is hidden once the question or the draft has changed.
  const state = JSON.stringify([fields, given, draft]);
  const needsCaller = draft?.kind !== 'identity';
  const answer = useLoaded(async () => {
    if (asked === undefined) return undefined;
    const [caller, action] = [fields.caller.trim(), fields.choice || fields.other.trim()];
    const resource = action === 's3:ListAllMyBuckets' ? '*' : fields.resource;
    if (needsCaller && caller === '') throw new Error('Name a user, a role or a key.');
    if (resource === '') throw new Error('Name a bucket or an object, such as photos/cat.jpg.');
    const context = Object.fromEntries(given.map(([key, value]) => [key, [value]]));
    const decision = await decide(session, { caller, action, resource, context, draft });
    setValues((known) => ({
      ...Object.fromEntries(decision.missing_keys.map((key) => [key, ''])),
      ...known,
    }));
    return decision;
  }, [asked]);
  const ask = (): void => setAsked({ state });
  const input = (name: keyof typeof fields, hint: string, list?: string): VNode => (
    <input
      {...{ list, placeholder: hint, value: fields[name] }}
      autocapitalize="off"
      onInput={({ currentTarget }) => setFields({ ...fields, [name]: currentTarget.value })}
    />
  );
  return (
    <div
      class="stack check-access"
      onKeyDown={(event) => {
        if (event.key !== 'Enter' || !(event.target instanceof HTMLInputElement)) return;
        event.preventDefault();
        ask();
      }}
    >
      <div class="fields">
        <label>
          Who
          {input('caller', needsCaller ? 'User, role/NAME or key ID' : 'Anybody with only this policy', id)}
        </label>
        <label>
          Wants to
          <select
            value={fields.choice}
            onChange={({ currentTarget }) => setFields({ ...fields, choice: currentTarget.value })}
          >
            {[...actionWords].map(([action, words]) => (
              <option value={action}>
                {words} ({action})
              </option>
            ))}
            <option value="">do something else…</option>
          </select>
        </label>
        {fields.choice === '' && <label>Action{input('other', 's3:PutObjectTagging')}</label>}
        <label>On what{input('resource', 'bucket/folder/file, or an ARN')}</label>
        {Object.entries(values).map(([key, value]) => (
          <label key={key}>
            <Name text={key} />
            <input
              value={value}
              placeholder="No value"
              onInput={({ currentTarget }) => setValues({ ...values, [key]: currentTarget.value })}
            />
          </label>
        ))}
      </div>
      <datalist id={id}>
        {callers.map((caller) => (
          <option value={caller} />
        ))}
      </datalist>
      <div class="bar">
        <button type="button" onClick={ask}>
          Check
        </button>
      </div>
      <div aria-live="polite">
        {asked?.state === state && (
          <When loaded={answer} needs="iam:SimulatePrincipalPolicy and iam:SimulateCustomPolicy">
            {(decision) => decision && <Verdict {...decision} />}
          </When>
        )}
      </div>
    </div>
  );
}

function Verdict({ decision, reason, notes, missing_keys: missing }: Decision): VNode {
  const hints = [
    ...(decision === 'explicitDeny' ? ['a Deny wins over every Allow'] : []),
    ...notes,
    ...(missing.length > 0
      ? [`a condition depends on ${missing.join(', ')}; you can enter a value above`]
      : []),
  ];
  return (
    <div class={`notice ${decision === 'allowed' ? 'good' : 'bad'}`}>
      <p>
        <strong>{decision === 'allowed' ? 'Yes' : 'No'}:</strong> <Name text={reason} />.
      </p>
      {hints.map((hint) => (
        <p class="sentence">
          <Name text={hint} />.
        </p>
      ))}
    </div>
  );
}

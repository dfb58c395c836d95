import type { VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { PolicyCheck } from '../../admin/account/policy_api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Name } from '../ui/parts.tsx';
import { CheckAccess } from './check_access.tsx';
import { templatesOf, type PolicyKind } from './templates.ts';

/** Pause in typing after which the gateway checks the text. */
const pauseMs = 300;
/** A valid policy has at most 20 KiB, so lines beyond these need no number. */
const maxNumbers = 5000;

interface Props {
  readonly session: Session;
  readonly kind: PolicyKind;
  readonly bucket?: string | undefined;
  readonly value: string;
  readonly onInput: (value: string) => void;
  /** The caller with whom the draft is tried at first. */
  readonly user?: string | undefined;
  /** The stored policy that the draft would replace, named as explanations name it. */
  readonly replaces?: string | undefined;
}

/** Field of a form for a policy. The gateway checks the text as it is typed. */
export function PolicyEditor({ session, kind, bucket, value, onInput, user, replaces }: Props): VNode {
  const id = useId();
  const area = useRef<HTMLTextAreaElement>(null);
  const numbers = useRef<HTMLDivElement>(null);
  const [isTrying, setTrying] = useState(false);
  const [replaced, setReplaced] = useState<{ readonly before: string; readonly after: string }>();
  const [settled, setSettled] = useState(value);
  useLayoutEffect(() => {
    const timer = setTimeout(() => setSettled(value), pauseMs);
    return () => clearTimeout(timer);
  }, [value]);
  const check = useLoaded(
    async (signal) => {
      if (settled.trim() === '') return undefined;
      return session.post<PolicyCheck>(
        '/account/policies/check',
        { kind, bucket, document: settled },
        signal,
      );
    },
    [settled, kind, bucket],
  );
  const findings = check.value?.findings ?? [];
  const lines = value.split('\n');
  const templates = templatesOf(kind, { accountId: session.person.account_id, bucket });
  const placeholder = /\b(?:BUCKET|NAME|ISSUER\.EXAMPLE)\b/.exec(value);
  const lineAt = (index: number): number => value.slice(0, index).split('\n').length;
  const remarks = [
    ...findings,
    ...(placeholder === null
      ? []
      : [
          {
            severity: 'warning',
            line: lineAt(placeholder.index),
            message: `Replace ${placeholder[0]} with a real name`,
          },
        ]),
  ];
  const toneOf = (line: number): string | undefined => {
    const severity = remarks.find((remark) => remark.line === line)?.severity;
    return severity && (severity === 'error' ? 'bad' : 'warn');
  };
  const jump = (line: number): void => {
    const field = area.current;
    if (field === null) return;
    const start = lines.slice(0, line - 1).reduce((sum, { length }) => sum + length + 1, 0);
    field.focus();
    field.setSelectionRange(start, start + (lines[line - 1]?.length ?? 0));
    field.scrollTop = ((line - 1) / lines.length) * field.scrollHeight - field.clientHeight / 2;
  };
  return (
    <div class="stack policy-editor">
      <div class="bar">
        <label for={id} class="grow">
          {kind === 'trust' ? 'Trust policy' : 'Policy'} (JSON)
        </label>
        {replaced?.after === value && replaced.before !== '' && (
          <button
            type="button"
            class="plain"
            onClick={() => {
              onInput(replaced.before);
              area.current?.focus();
            }}
          >
            Undo
          </button>
        )}
        <select
          aria-label="Start from a template"
          value={[...templates].find(([, text]) => text === value)?.[0] ?? ''}
          onChange={({ currentTarget }) => {
            const after = templates.get(currentTarget.value);
            if (after === undefined) return;
            setReplaced({ before: replaced?.after === value ? replaced.before : value, after });
            onInput(after);
          }}
        >
          <option value="">Start from a template…</option>
          {[...templates.keys()].map((title) => (
            <option>{title}</option>
          ))}
        </select>
      </div>
      <div class="numbered">
        <div ref={numbers} aria-hidden="true">
          {lines.slice(0, maxNumbers).map((_, at) => (
            <div class={toneOf(at + 1)}>{at + 1}</div>
          ))}
        </div>
        <textarea
          ref={area}
          id={id}
          rows={14}
          wrap="off"
          spellcheck={false}
          autocapitalize="off"
          aria-describedby={`${id}-findings`}
          aria-invalid={findings.some(({ severity }) => severity === 'error')}
          value={value}
          onInput={({ currentTarget }) => onInput(currentTarget.value)}
          onScroll={({ currentTarget }) => numbers.current?.scrollTo(0, currentTarget.scrollTop)}
        />
      </div>
      <div id={`${id}-findings`} class="findings" aria-live="polite">
        {remarks.map(({ severity, line, message }) => (
          <button type="button" class="plain" onClick={() => jump(line)}>
            <span class={severity === 'error' ? 'bad' : 'warn'}>
              <strong>
                Line {line}
                {severity === 'warning' && ', warning'}:
              </strong>{' '}
              <Name text={message} />
            </span>
          </button>
        ))}
        {check.value !== undefined && remarks.length === 0 && <p class="good">No mistakes found.</p>}
        {check.error !== undefined && (
          <p class="warn">
            The policy could not be checked: <Name text={check.error} />
          </p>
        )}
      </div>
      {(kind === 'identity' || kind === 'bucket') && (
        <details onToggle={({ currentTarget }) => setTrying(currentTarget.open)}>
          <summary>Try it before you save it</summary>
          {isTrying && (
            <CheckAccess {...{ session, user, bucket }} draft={{ kind, document: value, replaces }} />
          )}
        </details>
      )}
    </div>
  );
}

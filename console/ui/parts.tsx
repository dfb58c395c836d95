import type { ComponentChildren, VNode } from 'preact';
import { visibleText } from '../../base/text/visible_text.ts';
import { useTitle } from './hooks.ts';
import { Icon, type IconName } from './icon.tsx';

/** Shows text that a client chose, with its invisible characters spelled out and its writing direction isolated. */
export function Name({ text }: { readonly text: string }): VNode {
  return <bdi>{visibleText(text)}</bdi>;
}

export type Tone = 'good' | 'warn' | 'bad' | 'quiet';

export function Badge(props: { readonly tone: Tone; readonly children: ComponentChildren }): VNode {
  return <span class={`badge ${props.tone}`}>{props.children}</span>;
}

export function Alert({ message }: { readonly message: string | undefined }): VNode | null {
  return message === undefined ? null : (
    <p class={classOf(message, 'notice bad')} role="alert">
      {visibleText(message)}
    </p>
  );
}

/** Shows a message of the server as a sentence. */
export function Sentence(props: { readonly text: string; readonly class?: string }): VNode {
  return <p class={classOf(props.text, props.class)}>{visibleText(props.text)}</p>;
}

/** The capital letter would reach past a quotation mark, and change a name. */
function classOf(text: string, others = ''): string {
  return /^\p{L}/u.test(text) ? `${others} sentence` : others;
}

export function Empty(props: {
  readonly icon: IconName;
  readonly title: string;
  readonly hint: string;
  /** Buttons that lead out of the empty state. */
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <div class="empty">
      <Icon name={props.icon} />
      <h2>{props.title}</h2>
      <p>{props.hint}</p>
      {props.children !== undefined && <div class="bar">{props.children}</div>}
    </div>
  );
}

export function Heading(props: {
  readonly title: string;
  readonly hint: string;
  readonly children?: ComponentChildren;
}): VNode {
  useTitle(props.title);
  return (
    <header class="bar">
      <div class="grow title">
        <h1>
          <Name text={props.title} />
        </h1>
        <p class="quiet">{props.hint}</p>
      </div>
      {props.children}
    </header>
  );
}

export function Card(props: {
  readonly title: string;
  readonly hint?: string | undefined;
  /** Buttons beside the title. */
  readonly actions?: ComponentChildren;
  /** Whether it takes a whole row of `.cards`. */
  readonly isWide?: boolean;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <section class={props.isWide === true ? 'card stack whole' : 'card stack'} aria-label={props.title}>
      <div class="bar">
        <div class="grow title">
          <h2>{props.title}</h2>
          <small>{props.hint}</small>
        </div>
        {props.actions}
      </div>
      {props.children}
    </section>
  );
}

export function Facts({ rows }: { readonly rows: readonly (readonly [string, string])[] }): VNode {
  return (
    <dl>
      {rows.map(([name, value]) => (
        <div key={name}>
          <dt>
            <Name text={name} />
          </dt>
          <dd>
            <Name text={value} />
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows a few figures side by side, each below its name. */
export function Figures(props: {
  readonly figures: readonly (readonly [name: string, value: string, tone?: Tone | undefined])[];
}): VNode {
  return (
    <dl class="figures">
      {props.figures.map(([name, value, tone]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd class={tone}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Table(props: {
  readonly title: string;
  readonly columns: readonly string[];
  readonly rows: readonly (readonly ComponentChildren[])[];
  /** Buttons beside the title. */
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <section class="card">
      <div class="bar">
        <h2 class="grow">{props.title}</h2>
        {props.children}
      </div>
      <div class="wide" role="group" aria-label={props.title} tabIndex={0}>
        <table aria-label={props.title} class={props.columns.includes('') ? 'with-actions' : undefined}>
          <thead>
            <tr>
              {props.columns.map((column) => (
                <th>{column === '' ? <span class="unseen">Actions</span> : column}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {props.rows.map((row) => (
              <tr>
                {row.map((cell, at) => (
                  <td data-label={props.columns[at]}>{cell}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

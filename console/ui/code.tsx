import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { visibleText } from '../../base/text/visible_text.ts';
import { useAction } from './hooks.ts';
import { Icon } from './icon.tsx';
import { Alert } from './parts.tsx';

export async function copyText(text: string): Promise<void> {
  if (!isSecureContext) throw new Error('The browser copies only over HTTPS. Select the text instead.');
  await navigator.clipboard.writeText(text);
}

/** Shows a document or a command, with its invisible characters spelled out. The button copies the original. */
export function Code({ label, text }: { readonly label: string; readonly text: string }): VNode {
  const copying = useAction();
  const [copied, setCopied] = useState<string>();
  const copy = async (): Promise<void> => {
    await copyText(text);
    setCopied(text);
  };
  return (
    <div class="code">
      <div class="bar">
        <small class="grow">{label}</small>
        <button type="button" class="plain" aria-label={`Copy ${label}`} onClick={() => copying.run(copy)}>
          <Icon name={copied === text ? 'check' : 'copy'} />
          <span aria-live="polite">{copied === text ? 'Copied' : 'Copy'}</span>
        </button>
      </div>
      <pre role="region" aria-label={label} tabIndex={0}>
        {visibleText(text.replaceAll('\r\n', '\n'))}
      </pre>
      <Alert message={copying.error} />
    </div>
  );
}

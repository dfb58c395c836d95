import type { VNode } from 'preact';
import { useId, useRef, useState } from 'preact/hooks';
import { isDenial, messageOf } from '../api/http.ts';
import { bucketChanged } from '../buckets/summary.ts';
import { isPairedBucket } from '../sites/calls.ts';
import { Code } from '../ui/code.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Alert, Name } from '../ui/parts.tsx';
import { hrefOf, useLinkGuard } from '../ui/route.ts';
import type { FormProps, Setting, Target } from './setting.tsx';

interface Props {
  readonly target: Target;
  readonly setting: Setting;
}

/** Loads a setting, and shows it as a form and as a document, which change together. */
export function Editor({ target, setting }: Props): VNode {
  const id = useId();
  const { session, bucket } = target;
  const loaded = useLoaded(
    () =>
      Promise.all([
        setting.load(target),
        setting.whenPaired !== undefined && isPairedBucket(session, bucket),
      ]),
    [bucket, setting],
  );
  return (
    <section class="card stack" aria-labelledby={id}>
      <header>
        <h2 id={id}>{setting.title}</h2>
        <p class="quiet">{setting.hint}</p>
      </header>
      <When loaded={loaded} needs={setting.rights[0]}>
        {([text, isPaired]) =>
          isPaired ? (
            <>
              <p class="notice quiet">
                {setting.whenPaired}{' '}
                {session.person.admin && (
                  <a class="link" href={hrefOf('remotes/site')}>
                    See the pair
                  </a>
                )}
              </p>
              {setting.PairedForm && <setting.PairedForm onSave={(next) => setting.save(target, next)} />}
            </>
          ) : (
            <Draft target={target} setting={setting} loaded={text} />
          )
        }
      </When>
    </section>
  );
}

function Draft({ target, setting, loaded }: Props & { readonly loaded: string }): VNode {
  const [stored, setStored] = useState(loaded);
  const [draft, setDraft] = useState(loaded);
  /** The document on the server, if it is no longer `stored`. */
  const [theirs, setTheirs] = useState<string>();
  const [dialog, setDialog] = useState<VNode>();
  const [status, setStatus] = useState('');
  const saveButton = useRef<HTMLButtonElement>(null);
  const action = useAction();
  const onClose = (): void => setDialog(undefined);
  const edit = (text: string): void => {
    setDraft(text);
    setStatus('');
  };
  /** Continues from a document of the server. The button that was pressed goes away, so the focus moves. */
  const restart = (from: string, text: string): void => {
    setStored(from);
    setTheirs(undefined);
    edit(text);
    action.run(() => Promise.resolve());
    saveButton.current?.focus();
  };
  const commit = (text: string): void => {
    onClose();
    action.run(async () => {
      // S3 has no conditional write of a setting, so a change between these two requests is still overwritten.
      const current = await setting.load(target);
      setTheirs(current === stored ? undefined : current);
      if (current !== stored) return;
      await setting.save(target, text).catch((error: unknown) => {
        throw isDenial(error)
          ? new Error(`Not saved: access is denied. This needs ${setting.rights[1]}.`)
          : error;
      });
      bucketChanged();
      // A new policy may take the right to read it away.
      const saved = await setting.load(target).catch(() => text);
      setStored(saved);
      // The person may have typed on meanwhile.
      setDraft((now) => (now === draft ? saved : now));
      setStatus('Saved.');
      if (text === setting.blank) saveButton.current?.focus();
    });
  };
  const submit = (): void => {
    if (draft === stored) {
      setStatus('Nothing has changed.');
      return;
    }
    try {
      const review = setting.review?.({
        target,
        before: stored,
        after: draft,
        onConfirmed: () => commit(draft),
        onClose,
      });
      if (review === undefined) commit(draft);
      else setDialog(review);
    } catch (error) {
      action.run(() => Promise.reject(new Error(messageOf(error))));
    }
  };
  useLinkGuard(draft !== stored, (href) =>
    setDialog(
      <Dialog title="Leave without saving?" onClose={onClose}>
        <Form verb="Discard and leave" isDestructive onSubmit={() => location.assign(href)}>
          <p>{setting.title}: your changes aren't saved yet.</p>
        </Form>
      </Dialog>,
    ),
  );
  const removal = (
    <Dialog title="Remove this setting?" onClose={onClose}>
      <Form verb="Remove" isDestructive onSubmit={() => commit(setting.blank)}>
        <p>
          {setting.title}: <Name text={setting.summary(stored)} />
        </p>
        <p class="quiet">Afterwards: {setting.summary(setting.blank)}</p>
      </Form>
    </Dialog>
  );
  return (
    <>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (!action.isBusy) submit();
        }}
      >
        <div class={setting.format === undefined ? 'stack' : 'beside'}>
          <div class="setting-form">{formOf(setting, { target, value: draft, onInput: edit })}</div>
          {setting.format !== undefined && (
            <label class="document">
              <small>The same as {setting.format}</small>
              <textarea
                wrap="off"
                spellcheck={false}
                autocapitalize="off"
                value={draft}
                onInput={({ currentTarget }) => edit(currentTarget.value)}
              />
            </label>
          )}
        </div>
        {theirs !== undefined && (
          <div class="stack" ref={reveal}>
            <p class="notice warn" role="alert">
              Not saved: somebody changed this setting after you opened it.
            </p>
            <Code label="The setting as it is now" text={theirs} />
            <div class="bar">
              <button type="button" onClick={() => restart(theirs, theirs)}>
                Use theirs
              </button>
              <button type="button" onClick={() => restart(theirs, draft)}>
                Keep mine
              </button>
            </div>
          </div>
        )}
        <div class={draft === stored ? 'stack' : 'stack unsaved'}>
          <Alert message={action.error} />
          <div class="bar">
            <button ref={saveButton} class="primary" aria-disabled={action.isBusy}>
              Save
            </button>
            {draft !== stored && (
              <button type="button" onClick={() => restart(stored, stored)}>
                Discard changes
              </button>
            )}
            <p class="grow quiet" role="status">
              {status === '' && draft !== stored ? 'Not saved yet.' : status}
            </p>
            {setting.isRemovable && stored !== setting.blank && (
              <button type="button" class="plain" onClick={() => setDialog(removal)}>
                Remove setting
              </button>
            )}
          </div>
        </div>
      </form>
      {dialog}
    </>
  );
}

function reveal(box: HTMLElement | null): void {
  box?.scrollIntoView({ block: 'nearest' });
}

function formOf(setting: Setting, props: FormProps<string>): VNode {
  try {
    return setting.form(props);
  } catch (error) {
    return (
      <p class="notice warn">
        The form can't show this {setting.format}, so edit it as text. <Name text={messageOf(error)} />
      </p>
    );
  }
}

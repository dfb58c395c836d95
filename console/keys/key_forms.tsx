/** Dialogs that make, edit, replace, disable and delete keys. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { messageOf } from '../api/http.ts';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { lazy } from '../ui/lazy.tsx';
import { Name } from '../ui/parts.tsx';
import { ExpiryField, expiryOf } from './expiry_field.tsx';
import { pathOf, type Keeper, type Key, type MadeKey } from './keeper.ts';
import { Secret } from './secret.tsx';

const PolicyEditor = lazy(() => import('../policies/editor.tsx').then(({ PolicyEditor }) => PolicyEditor));
const example = JSON.stringify(
  {
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Action: ['s3:GetObject', 's3:ListBucket'], Resource: 'arn:aws:s3:::*' }],
  },
  undefined,
  2,
);
/** Longest description that is typed to confirm a deletion. */
const maxNameLength = 40;

interface DialogProps {
  readonly keeper: Keeper;
  readonly onClose: () => void;
}

/** Returns the fields for a key's terms, and a function that reads those that differ from `key`. */
function useTerms(keeper: Keeper, key?: Key) {
  const before = key?.document !== undefined ? 'document' : key?.policy !== undefined ? 'grants' : 'all';
  const [rights, setRights] = useState(before);
  const [document, setDocument] = useState(key?.document ?? example);
  const choices = [
    ['all', keeper.base === '/keys' ? 'The same rights as its user' : 'The same rights as you'],
    ...(before === 'grants' ? [['grants', 'Its present grants'] as const] : []),
    ['document', 'Fewer rights, by a policy of its own'],
  ] as const;
  const fields = (
    <>
      <label>
        Description
        <input name="description" maxLength={256} autofocus defaultValue={key?.description} />
      </label>
      {keeper.create_refusal === undefined && (
        <>
          <ExpiryField maxDays={keeper.max_days} current={key?.expires} isEdit={key !== undefined} />
          <fieldset>
            <legend>Rights</legend>
            {choices.map(([choice, title]) => (
              <label>
                <input
                  type="radio"
                  name="rights"
                  checked={rights === choice}
                  onChange={() => setRights(choice)}
                />
                {title}
              </label>
            ))}
          </fieldset>
          {rights === 'document' && (
            <PolicyEditor session={keeper.session} kind="identity" value={document} onInput={setDocument} />
          )}
        </>
      )}
    </>
  );
  const changes = (field: (name: string) => string) => {
    const description = field('description').trim();
    const isSame = rights === before && (rights !== 'document' || document === key?.document);
    return {
      description: description === (key?.description ?? '') ? undefined : description || null,
      expires: expiryOf(field),
      document: isSame ? undefined : rights === 'all' ? null : document,
    };
  };
  return { fields, changes };
}

/** @param props.user the user who gets the key, as ACCOUNT:NAME. Default: the person. */
export function NewKey({ keeper, user, onClose }: DialogProps & { readonly user?: string }): VNode {
  const { session } = keeper;
  const [made, setMade] = useState<MadeKey>();
  const [isChosen, setChosen] = useState(false);
  const { fields, changes } = useTerms(keeper);
  const create = async (field: (name: string) => string): Promise<void> => {
    const terms = changes(field);
    const chosen = isChosen
      ? { access_key_id: field('id').trim(), secret_access_key: field('secret') }
      : undefined;
    const hasTerms = Object.values(terms).some((value) => value !== undefined);
    const route = isChosen ? 'chosen-keys' : hasTerms ? 'service-keys' : 'keys';
    const url = user === undefined ? keeper.base : `/users/${encodeURIComponent(user)}/${route}`;
    setMade({
      expires: terms.expires ?? undefined,
      ...(await session.post<MadeKey>(url, { ...terms, chosen })),
    });
  };
  return (
    <Dialog title="New key" class="large" onClose={onClose}>
      {made === undefined ? (
        <Form verb="Create key" onSubmit={create}>
          {fields}
          {keeper.choose_refusal === undefined && (
            <label>
              <input type="checkbox" checked={isChosen} onChange={() => setChosen(!isChosen)} />
              Choose the ID and secret myself
            </label>
          )}
          {isChosen && (
            <>
              <label>
                Access key ID
                <input
                  name="id"
                  required
                  minLength={3}
                  maxLength={128}
                  autocomplete="off"
                  autocapitalize="off"
                />
              </label>
              <label>
                Secret
                <input
                  name="secret"
                  type="password"
                  required
                  minLength={8}
                  maxLength={256}
                  autocomplete="new-password"
                />
              </label>
            </>
          )}
        </Form>
      ) : (
        <Secret session={session} made={made} />
      )}
    </Dialog>
  );
}

export function EditKey({ keeper, subject, onClose }: DialogProps & { readonly subject: Key }): VNode {
  const { fields, changes } = useTerms(keeper, subject);
  const save = async (field: (name: string) => string): Promise<void> => {
    await keeper.session.post(`${pathOf(keeper, subject)}/terms`, changes(field));
    onClose();
  };
  return (
    <Dialog title={`Edit ${subject.access_key_id}`} class="large" onClose={onClose}>
      <Form verb="Save" onSubmit={save}>
        {fields}
        <small>
          The secret stays the same. Whoever is signed in to the console with this key is signed out.
        </small>
      </Form>
    </Dialog>
  );
}

export function RotateKey({ keeper, subject, onClose }: DialogProps & { readonly subject: Key }): VNode {
  const [made, setMade] = useState<MadeKey>();
  const rotate = async (): Promise<void> =>
    setMade({
      ...(await keeper.session.post<MadeKey>(`${pathOf(keeper, subject)}/rotate`)),
      expires: subject.expires,
    });
  return (
    <Dialog title={`Rotate ${subject.access_key_id}`} class="large" onClose={onClose}>
      {made === undefined ? (
        <Form verb="Rotate" onSubmit={rotate}>
          <p>
            This makes a new key with the same rights and expiry, and disables the old one at once. Clients
            stop working until they have the new key, or until you enable the old one again.
          </p>
          <Affected keeper={keeper} keys={[subject]} />
        </Form>
      ) : (
        <Secret session={keeper.session} made={made} />
      )}
    </Dialog>
  );
}

/** Disables, enables or deletes keys. After a failure it goes on with the others, and then offers to try again. */
export function ChangeKeys(
  props: DialogProps & { readonly verb: 'Disable' | 'Enable' | 'Delete'; readonly keys: readonly Key[] },
): VNode {
  const { keeper, verb, keys, onClose } = props;
  const { session } = keeper;
  const [left, setLeft] = useState(keys);
  const [only] = keys.length === 1 ? keys : [];
  const description = only?.description?.trim() ?? '';
  const subject = only?.access_key_id ?? counted(keys.length, 'key');
  const change = async (): Promise<void> => {
    const failures: string[] = [];
    // The session ends with its own key, so that one is last.
    const isOwn = (key: Key): number => Number(key.access_key_id === session.person.access_key_id);
    for (const key of left.toSorted((one, other) => isOwn(one) - isOwn(other))) {
      const path = pathOf(keeper, key);
      await (
        verb === 'Delete'
          ? session.send(path, { method: 'DELETE' })
          : session.post(`${path}/${verb.toLowerCase()}`)
      ).then(
        () => setLeft((rest) => rest.filter((other) => other !== key)),
        (error: unknown) => failures.push(`${key.access_key_id}: ${messageOf(error)}`),
      );
    }
    if (failures.length > 0) throw new Error(failures.join('; '));
    onClose();
  };
  const affected = <Affected keeper={keeper} keys={left} />;
  const effect =
    'Clients, share links, tokens and console sessions that use them stop working within five seconds.';
  return (
    <Dialog title={`${verb} ${subject}?`} onClose={onClose}>
      {verb === 'Delete' ? (
        <DestroyForm
          verb={verb}
          name={description !== '' && description.length <= maxNameLength ? description : subject}
          onConfirmed={change}
        >
          {affected}
          <p>{only ? effect.replace('them', 'it') : effect} No object is deleted. This can't be undone.</p>
        </DestroyForm>
      ) : (
        <Form verb={verb} onSubmit={change}>
          {affected}
          {verb === 'Enable' ? (
            <p>Whoever has the secret can use it again. If it may have leaked, make a new key instead.</p>
          ) : (
            <p>{only ? effect.replace('them', 'it') : effect}</p>
          )}
          {verb === 'Disable' && keeper.enable_refusal !== undefined && (
            <p class="notice warn">
              You can't enable a key again yourself: <Name text={keeper.enable_refusal} />.
            </p>
          )}
        </Form>
      )}
    </Dialog>
  );
}

function Affected({ keeper, keys }: { readonly keeper: Keeper; readonly keys: readonly Key[] }): VNode {
  return (
    <>
      <ul class="names" tabIndex={0} aria-label="Keys">
        {keys.map(({ access_key_id: id, description, user, last_used: used }) => (
          <li>
            <Name text={[id, description, user && `user ${user}`].filter(Boolean).join(', ')} />
            {used !== undefined && <small> last used {readableTime(used)}</small>}
          </li>
        ))}
      </ul>
      {keys.some(({ access_key_id: id }) => id === keeper.session.person.access_key_id) && (
        <p class="notice warn">You signed in with this key, so your session will end.</p>
      )}
    </>
  );
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { KeyUses } from '../../admin/keys/api.ts';
import type { User, UserList } from '../../admin/users/api.ts';
import { gistOf, type Rights } from '../policies/sentences.ts';
import { PolicySummary } from '../policies/summary.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { Filter, hasText, usePaged, useSelection } from '../ui/lists.tsx';
import { Alert, Badge, Empty, Name, Table } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { Keeper, Key } from './keeper.ts';

const ChangeKeys = lazy(() => import('./key_forms.tsx').then(({ ChangeKeys }) => ChangeKeys));
const EditKey = lazy(() => import('./key_forms.tsx').then(({ EditKey }) => EditKey));
const RotateKey = lazy(() => import('./key_forms.tsx').then(({ RotateKey }) => RotateKey));
const pageSize = 25;
const maxWithoutFilter = 5;

/** Lists keys with all that the session can do to them. */
export function KeyTable(props: {
  readonly keeper: Keeper;
  readonly keys: readonly Key[];
  readonly showsUser?: boolean;
  readonly emptyHint: string;
  readonly onChanged: () => void;
  /** Button that adds a key. */
  readonly children?: VNode;
}): VNode {
  const { keeper, keys, showsUser = false } = props;
  const [dialog, setDialog] = useState<VNode>();
  const [filter, setFilter] = useState('');
  const selected = useSelection();
  const matching = keys.filter((key) => hasText(filter, [key.access_key_id, key.description, key.user]));
  const [page, pager] = usePaged(matching, { size: pageSize, filter });
  const { shown, error, isKnown } = useLastUses(keeper, { all: keys, page });
  // Without the users, a row only lacks the summary of its user's rights.
  const { value: users = [] } = useLoaded(
    async (signal) =>
      keeper.base === '/keys' ? (await keeper.session.json<UserList>('/users', { signal })).users : [],
    [keys.length],
  );
  const chosen = shown.filter((key) => selected.ids.includes(key.access_key_id));
  const onClose = (): void => {
    setDialog(undefined);
    props.onChanged();
  };
  const refusals = {
    Enable: keeper.enable_refusal,
    Disable: keeper.update_refusal,
    Delete: keeper.delete_refusal,
  };
  const verbs = (['Enable', 'Disable', 'Delete'] as const).filter((verb) => refusals[verb] === undefined);
  const ask = (verb: (typeof verbs)[number], subjects: readonly Key[]): void =>
    setDialog(<ChangeKeys keeper={keeper} verb={verb} keys={subjects} onClose={onClose} />);

  const rows = shown.map((key) => {
    const { access_key_id: id, description, disabled, expired, expires, last_used: used } = key;
    const flip = disabled ? 'Enable' : 'Disable';
    return [
      <label class="key-name">
        {verbs.length > 0 && (
          <input
            type="checkbox"
            aria-label={`Select ${id}`}
            checked={selected.ids.includes(id)}
            onChange={() => selected.toggle(id)}
          />
        )}
        <span class="grow">
          <Name text={description ?? id} />
          <br />
          <small>{description === undefined ? `Made ${readableTime(key.created)}` : id}</small>
        </span>
      </label>,
      ...(showsUser
        ? [
            <a class="link" href={hrefOf('people', { name: key.user ?? '', account: key.account_id ?? '' })}>
              <Name text={key.user ?? ''} />
            </a>,
          ]
        : []),
      <Limits of={key} users={users} />,
      <>
        <Badge tone={disabled || expired ? 'quiet' : 'good'}>
          {disabled ? 'Disabled' : expired ? 'Expired' : 'Active'}
        </Badge>
        <br />
        <small>{expires === undefined ? 'Never expires' : `Until ${readableTime(expires)}`}</small>
      </>,
      <small>{used === undefined ? isKnown && 'Not recorded' : readableTime(used)}</small>,
      <div class="key-actions">
        {keeper.update_refusal === undefined && (
          <IconButton
            icon="edit"
            label={`Edit ${id}`}
            onClick={() => setDialog(<EditKey keeper={keeper} subject={key} onClose={onClose} />)}
          />
        )}
        {/* Rotating the session's own key would end the session before the new secret is shown. */}
        {keeper.base === '/keys' && !expired && id !== keeper.session.person.access_key_id && (
          <IconButton
            icon="refresh"
            label={`Rotate ${id}`}
            onClick={() => setDialog(<RotateKey keeper={keeper} subject={key} onClose={onClose} />)}
          />
        )}
        {verbs.includes(flip) && (
          <IconButton
            icon={disabled ? 'play' : 'pause'}
            label={`${flip} ${id}`}
            onClick={() => ask(flip, [key])}
          />
        )}
        {verbs.includes('Delete') && (
          <IconButton icon="trash" label={`Delete ${id}`} onClick={() => ask('Delete', [key])} />
        )}
      </div>,
    ];
  });
  return (
    <div class="stack keys" tabIndex={-1}>
      {(keys.length > maxWithoutFilter || filter !== '') && (
        <div class="bar tools">
          <Filter label="Filter keys" value={filter} onInput={setFilter} />
          <small role="status">{counted(matching.length, 'key')}</small>
        </div>
      )}
      <Alert message={error} />
      {keys.length === 0 ? (
        <Empty icon="key" title="No keys yet" hint={props.emptyHint} />
      ) : (
        <Table
          title="Access keys"
          columns={['Key', ...(showsUser ? ['User'] : []), 'Rights', 'State', 'Last used', '']}
          rows={rows}
        >
          {chosen.length > 0 &&
            verbs.map((verb) => (
              <button onClick={() => ask(verb, chosen)}>
                {verb} {counted(chosen.length, 'key')}
              </button>
            ))}
          {verbs.length > 0 && shown.length > 1 && (
            <button
              class="plain"
              onClick={() => selected.set(chosen.length > 0 ? [] : shown.map((key) => key.access_key_id))}
            >
              {chosen.length > 0 ? 'Select none' : 'Select all'}
            </button>
          )}
        </Table>
      )}
      {pager}
      {props.children !== undefined && <div class="bar">{props.children}</div>}
      {dialog}
    </div>
  );
}

/** Adds the last use to the keys of one page, anew whenever the list is loaded. The own keys come with it. */
function useLastUses(
  { session, base }: Keeper,
  { all, page: keys }: Readonly<Record<'all' | 'page', readonly Key[]>>,
) {
  const ids = base === '/keys' ? keys.map((key) => key.access_key_id).join() : '';
  const { value, error, isLoaded } = useLoaded(
    async (signal) =>
      ids === '' ? undefined : session.json<KeyUses>(`/key-uses?ids=${encodeURIComponent(ids)}`, { signal }),
    [ids, all],
  );
  const shown = keys.map((key): Key => ({
    ...key,
    ...value?.uses.find((use) => use.access_key_id === key.access_key_id),
  }));
  return { shown, error, isKnown: isLoaded };
}

function Limits({ of: key, users }: { readonly of: Key; readonly users: readonly User[] }): VNode {
  const isLimited = (key.policy ?? key.document) !== undefined;
  const rights = isLimited
    ? key
    : soleRights(users.find((one) => one.name === key.user && one.account_id === key.account_id));
  if (rights === undefined) return <span class="quiet">As its user</span>;
  return (
    <details class="key-details">
      <summary>
        {isLimited ? 'Only' : 'As its user'}: <Name text={gistOf(rights)} />
      </summary>
      <PolicySummary policy={rights.policy} document={rights.document} />
    </details>
  );
}

/** Returns the rights of a user who has them all from one source, as an application's user does. */
function soleRights(user: User | undefined): Rights | undefined {
  if (user === undefined || user.admin || (user.groups ?? user.attached_policies) !== undefined)
    return undefined;
  const all = [...(user.inline_policies ?? []), ...(user.policy.length > 0 ? [{ policy: user.policy }] : [])];
  return all.length === 1 ? all[0] : undefined;
}

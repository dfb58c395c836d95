import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { KeyUses } from '../../admin/keys/api.ts';
import { counted, readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { Alert, Badge, Empty, Name, Table } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { Keeper, Key } from './keeper.ts';
import { Sentences } from './own_rights.tsx';
import { sentencesOf } from './plain_rights.ts';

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
  const [wantedPage, setPage] = useState(0);
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const box = useRef<HTMLDivElement>(null);
  const matching = keys.filter(({ access_key_id: id, description, user }) =>
    [id, description, user].join('\n').toLowerCase().includes(filter.toLowerCase()),
  );
  const pages = Math.max(1, Math.ceil(matching.length / pageSize));
  const page = Math.min(wantedPage, pages - 1);
  const { shown, error, isKnown } = useLastUses(keeper, {
    all: keys,
    page: matching.slice(page * pageSize, (page + 1) * pageSize),
  });
  const chosen = shown.filter((key) => selected.has(key.access_key_id));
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
  const ask = (verb: (typeof verbs)[number], subjects: readonly Key[]): void => {
    // The dialog gives the focus back to this, because the button may be gone by then.
    box.current?.focus();
    setDialog(<ChangeKeys keeper={keeper} verb={verb} keys={subjects} onClose={onClose} />);
  };
  const toggle = (id: string): void =>
    setSelected(
      new Set(selected.has(id) ? [...selected].filter((other) => other !== id) : [...selected, id]),
    );

  const rows = shown.map((key) => {
    const { access_key_id: id, description, disabled, expired, expires, last_used: used } = key;
    const flip = disabled ? 'Enable' : 'Disable';
    return [
      <label class="key-name">
        {verbs.length > 0 && (
          <input
            type="checkbox"
            aria-label={`Select ${id}`}
            checked={selected.has(id)}
            onChange={() => toggle(id)}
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
      <Limits of={key} />,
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
    <div ref={box} class="stack keys" tabIndex={-1}>
      {(keys.length > maxWithoutFilter || filter !== '') && (
        <div class="bar tools">
          <input
            type="search"
            aria-label="Filter keys"
            placeholder="Filter keys"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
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
              onClick={() =>
                setSelected(new Set(chosen.length > 0 ? [] : shown.map((key) => key.access_key_id)))
              }
            >
              {chosen.length > 0 ? 'Select none' : 'Select all'}
            </button>
          )}
        </Table>
      )}
      {pages > 1 && (
        <div class="bar">
          <button onClick={() => setPage(Math.max(0, page - 1))}>Previous</button>
          <small role="status">
            Page {page + 1} of {pages}
          </small>
          <button onClick={() => setPage(page + 1)}>Next</button>
        </div>
      )}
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

function Limits({ of: key }: { readonly of: Key }): VNode {
  if (key.policy === undefined && key.document === undefined) return <span class="quiet">As its user</span>;
  const allowed = sentencesOf(key).filter(({ isDenied }) => !isDenied);
  const [first] = allowed;
  const gist = first === undefined ? 'nothing' : first.where === 'everywhere' ? first.what : first.where;
  return (
    <details class="key-details">
      <summary>
        Only: <Name text={allowed.length > 1 ? `${gist}, …` : gist} />
      </summary>
      <Sentences rights={key} />
    </details>
  );
}

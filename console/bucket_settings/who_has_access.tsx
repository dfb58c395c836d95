import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Explanation } from '../../admin/access/api.ts';
import type { User, UserList } from '../../admin/users/api.ts';
import { ApiError } from '../api/http.ts';
import { inParallel } from '../api/parallel.ts';
import { PublicNotice } from '../buckets/marks.tsx';
import { CheckAccess } from '../policies/check_access.tsx';
import { Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Badge, Empty, Name, Table } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import type { Target } from './setting.tsx';

/** Each user costs one request for each action. */
const pageSize = 10;
const actions = [
  ['List', 's3:ListBucket'],
  ['Read', 's3:GetObject'],
  ['Write', 's3:PutObject'],
  ['Delete', 's3:DeleteObject'],
] as const;

/** Shows what each user may do in one folder of the bucket and by which policy, as the gateway decides it. */
export function WhoHasAccess(target: Target): VNode {
  const loaded = useLoaded(() => target.session.json<UserList>('/users'), []);
  return (
    <>
      <PublicNotice {...target} />
      <div class="bar">
        <a class="button" href={hrefOf('people', { give: target.bucket })}>
          Give somebody access
        </a>
      </div>
      <When loaded={loaded}>
        {({ users }) =>
          users.length === 0 ? (
            <Empty
              icon="people"
              title="No users yet"
              hint="Make users under People. Keys of the config are not listed here."
            />
          ) : (
            <Users target={target} users={users} />
          )
        }
      </When>
      <section class="card stack">
        <h2>Check a role, a key or another action</h2>
        <CheckAccess {...target} />
      </section>
    </>
  );
}

function Users({ target, users }: { readonly target: Target; readonly users: readonly User[] }): VNode {
  const [view, setView] = useState({ filter: '', prefix: '', first: 0 });
  const { filter, prefix, first } = view;
  const matching = users.filter((user) =>
    `${user.name} ${user.display_name ?? ''}`.toLowerCase().includes(filter.toLowerCase()),
  );
  const shown = matching.slice(first, first + pageSize);
  const rows = useLoaded(
    async (signal) => {
      const cells = new Map<User, VNode[]>();
      await inParallel(
        shown,
        async (user) => void cells.set(user, await cellsOf(target, { user, prefix, signal })),
      );
      return shown.map((user) => [
        <Name text={user.display_name ?? user.name} />,
        ...(cells.get(user) ?? []),
      ]);
    },
    [view],
  );
  return (
    <>
      <section class="card stack">
        <h2>Who has access</h2>
        <Form
          verb="Show"
          onSubmit={(field) => setView({ filter: field('filter'), prefix: field('prefix'), first: 0 })}
        >
          <p class="quiet">
            The answers are for one folder. Somebody without access here may have it in a folder below.
          </p>
          <div class="pair">
            <label>
              Folder (prefix)
              <input name="prefix" placeholder="The top of the bucket" autocapitalize="off" />
            </label>
            <label>
              Users whose name contains
              <input name="filter" autocapitalize="off" />
            </label>
          </div>
        </Form>
      </section>
      <When loaded={rows}>
        {(cells) =>
          cells.length === 0 ? (
            <p class="quiet">No user has such a name.</p>
          ) : (
            <Table
              title={`Users ${first + 1} to ${first + shown.length} of ${matching.length}`}
              columns={['User', ...actions.map(([title]) => title), 'Decided by']}
              rows={cells}
            />
          )
        }
      </When>
      {matching.length > pageSize && (
        <div class="bar">
          <button
            type="button"
            onClick={() =>
              setView({ ...view, first: first + pageSize < matching.length ? first + pageSize : 0 })
            }
          >
            {first + pageSize < matching.length ? 'Next users' : 'Back to the first users'}
          </button>
        </div>
      )}
    </>
  );
}

async function cellsOf(
  { session, bucket }: Target,
  { user, prefix, signal }: { readonly user: User; readonly prefix: string; readonly signal: AbortSignal },
): Promise<VNode[]> {
  const answers: Explanation[] = [];
  try {
    for (const [, action] of actions) {
      const key = action === 's3:ListBucket' ? prefix : `${prefix}example`;
      const body = JSON.stringify({
        caller: `user/${user.name}`,
        account_id: user.account_id,
        action,
        resource: key === '' ? bucket : `${bucket}/${key}`,
      });
      answers.push(await session.json<Explanation>('/access/explain', { method: 'POST', body, signal }));
    }
  } catch (error) {
    // A user who is disabled or was just deleted must not hide the others.
    if (!(error instanceof ApiError && [400, 404, 409].includes(error.status))) throw error;
    return [...actions.map(() => <span class="quiet">–</span>), <Name text={error.message} />];
  }
  const sources = answers.flatMap(({ decision, decided_by: by }) =>
    decision === 'implicitDeny' || by === null ? [] : by.source,
  );
  return [
    ...answers.map(({ decision }) =>
      decision === 'allowed' ? <Badge tone="good">Yes</Badge> : <span class="quiet">No</span>,
    ),
    <Name text={[...new Set(sources)].join('; ')} />,
  ];
}

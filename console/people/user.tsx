import type { VNode } from 'preact';
import type { Policy, User } from '../../admin/users/api.ts';
import { textOf } from '../api/http.ts';
import { UserKeys } from '../keys/user_keys.tsx';
import { readableTime } from '../ui/format.ts';
import { NewPassword, newPasswordOf } from '../ui/new_password.tsx';
import { Card, Facts } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { Rows } from '../ui/rows.tsx';
import { LoadedCard } from './cards.tsx';
import { Offer, type Ask, type Change } from './change_dialog.tsx';
import { disabling } from './common_changes.tsx';
import { Detail, type Subject } from './detail.tsx';
import { allUsers, callOn, isExternal, isInOwnAccount, loginProfile, nameOf, userPath } from './entities.ts';
import { Held } from './fields.tsx';
import { Boundary, HolderPolicies } from './holder_policies.tsx';
import { IamKeys } from './iam_keys.tsx';
import { Links } from './links.tsx';
import { Tags } from './tags.tsx';

interface Known {
  /** Only administrators get it. */
  readonly user: User | undefined;
  /** Answer of GetUser, if the IAM API can manage the user. */
  readonly answer: Document | undefined;
}

export function statusOf({ disabled, admin }: User): string {
  if (disabled === true) return admin ? 'Disabled administrator' : 'Disabled';
  return admin ? 'Administrator' : 'Enabled';
}

export function UserPage(subject: Subject): VNode {
  const { session, entity } = subject;
  const { id, account = session.person.account_id } = entity;
  const load = async (): Promise<Known> => {
    const users = session.person.admin ? await allUsers(session) : [];
    const user = users.find(({ name, account_id }) => name === id && account_id === account);
    const isManaged = isInOwnAccount(session, entity) && !isExternal(entity);
    if (user === undefined && !isManaged) throw new Error(`You can see no user ${id} in account ${account}.`);
    return { user, answer: isManaged ? await callOn(session, { entity, action: 'GetUser' }) : undefined };
  };
  const actions = ({ user, answer }: Known, ask: Ask): VNode => {
    const isDisabled = user?.disabled === true;
    const change = disabling(session, entity, { isDisabled, name: user?.display_name ?? id });
    return (
      <>
        <a
          class="button"
          href={hrefOf('people/check', { user: answer ? id : `arn:aws:iam::${account}:user/${id}` })}
        >
          Check access
        </a>
        {user && <Offer ask={ask} label={change.verb} change={() => change} />}
      </>
    );
  };
  return (
    <Detail {...{ session, entity, load, actions }} titleOf={({ user }) => user?.display_name}>
      {({ user, answer }, ask) => (
        <>
          <About {...{ ...subject, user, answer, ask }} />
          {answer && <Password {...subject} />}
          {user === undefined && <IamKeys {...subject} />}
          {user && (
            <div class="whole stack people-keys">
              <UserKeys session={session} user={`${account}:${id}`} />
            </div>
          )}
          {answer && (
            <>
              <HolderPolicies {...subject} />
              <Links
                {...subject}
                relation="groups"
                among={['group']}
                title="Groups"
                hint="It has their policies too."
              />
              <Boundary {...{ ...subject, answer, ask }} />
              <Tags {...{ ...subject, answer, ask }} />
            </>
          )}
          {user && !isExternal(entity) && <Grants {...{ ...subject, user, ask }} />}
        </>
      )}
    </Detail>
  );
}

function About({ session, entity, user, answer, ask }: Subject & Known & { readonly ask: Ask }): VNode {
  const admin = user?.admin !== true;
  const verb = admin ? 'Make administrator' : 'Make ordinary user';
  const promotion: Change = {
    title: `${verb}: ${entity.id}`,
    verb,
    body: (
      <p>
        An administrator manages the cluster and the users of all accounts, and so can give itself any right.
        Its access to buckets still comes from its policies.
      </p>
    ),
    affects: () => [entity],
    steps: () => [{ words: verb, run: () => session.post(`${userPath(session, entity)}/admin`, { admin }) }],
  };
  const names = (arns: readonly string[] = []): string =>
    arns.map((id) => nameOf({ kind: 'policy', id })).join(', ');
  const facts = {
    Status: user && statusOf(user),
    Account: user?.account_id,
    Email: user?.email,
    Provider: user?.provider,
    ...(answer
      ? { ARN: textOf(answer, 'Arn'), Created: readableTime(textOf(answer, 'CreateDate')) }
      : {
          Groups: user?.groups?.join(', '),
          Policies: names([
            ...(user?.attached_policies ?? []),
            ...(user?.inline_policies ?? []).map(({ name }) => name),
          ]),
          Boundary: names([user?.boundary ?? '']),
        }),
  };
  return (
    <Card
      title="About"
      isWide={answer === undefined}
      actions={user && !isExternal(entity) && <Offer ask={ask} label={verb} change={() => promotion} />}
    >
      <Facts
        rows={Object.entries(facts).flatMap(([name, value]) => (value ? [[name, value] as const] : []))}
      />
      {answer === undefined && (
        <p class="notice quiet">
          {isExternal(entity)
            ? "This person's rights come from the rules of the provider. Deleting the user deletes the keys, and lets the person sign in again."
            : 'This user is in another account. To change its password, groups or IAM policies, sign in as an administrator of that account.'}
        </p>
      )}
    </Card>
  );
}

export function MustChange(): VNode {
  return (
    <label>
      <input type="checkbox" name="must_change" />
      Must choose another one at the next sign-in
    </label>
  );
}

function Password({ session, entity }: Subject): VNode {
  const setting = (action: string): Change => ({
    title: `Password of ${entity.id}`,
    verb: 'Save',
    body: (
      <>
        <NewPassword />
        <MustChange />
      </>
    ),
    affects: () => [entity],
    steps: (field) => {
      const fields = {
        Password: newPasswordOf(field),
        PasswordResetRequired: String(field('must_change') !== ''),
      };
      return [{ words: 'save', run: () => callOn(session, { entity, action, ...fields }) }];
    },
  });
  const removal: Change = {
    title: 'Remove the password',
    verb: 'Remove',
    body: <p>Sessions that began with it end. The user's keys go on working.</p>,
    affects: () => [entity],
    steps: () => [{ words: 'remove', run: () => callOn(session, { entity, action: 'DeleteLoginProfile' }) }],
  };
  return (
    <LoadedCard
      session={session}
      title="Password"
      hint="For this console only."
      needs="iam:GetLoginProfile"
      load={() => loginProfile(session, entity)}
      actions={(profile, ask) => (
        <>
          <Offer
            ask={ask}
            label={profile ? 'Change' : 'Set one'}
            change={() => setting(`${profile ? 'Update' : 'Create'}LoginProfile`)}
          />
          {profile && <Offer ask={ask} label="Remove" change={() => removal} />}
        </>
      )}
    >
      {(profile) => (
        <p class={profile ? '' : 'quiet'}>
          {profile ? 'The user can sign in with a password.' : 'None.'}
          {profile &&
            textOf(profile, 'PasswordResetRequired') === 'true' &&
            ' It must be changed at the next sign-in.'}
        </p>
      )}
    </LoadedCard>
  );
}

function Grants({ session, entity, user, ask }: Subject & { readonly user: User; readonly ask: Ask }): VNode {
  type Line = readonly [bucket: string, actions: string];
  const lines = user.policy.map(({ bucket, actions }): Line => [bucket, actions.join(', ')]);
  const editing: Change = {
    title: `Grants of ${entity.id}`,
    verb: 'Save',
    isLarge: true,
    body: (
      <>
        {user.inline_policies?.some(({ name }) => name.toLowerCase() === 's3d-user-policy') === true && (
          <label class="warn">
            <input type="checkbox" required />
            Delete the inline policy s3d-user-policy, which the grants replace
          </label>
        )}
        <Held name="grants" initial={lines}>
          {(items, set) => (
            <Rows<Line>
              isCompact
              noun="grant"
              items={items}
              max={100}
              fresh={() => ['', 's3:GetObject, s3:ListBucket']}
              onInput={set}
            >
              {([bucket, actions], replace) => (
                <>
                  <input
                    aria-label="Bucket"
                    placeholder="Bucket, or a pattern such as logs-*"
                    required
                    value={bucket}
                    onInput={({ currentTarget }) => replace([currentTarget.value, actions])}
                  />
                  <input
                    aria-label="Actions"
                    required
                    value={actions}
                    onInput={({ currentTarget }) => replace([bucket, currentTarget.value])}
                  />
                </>
              )}
            </Rows>
          )}
        </Held>
      </>
    ),
    affects: () => [entity],
    steps: (field) => {
      const policy: Policy = (JSON.parse(field('grants')) as Line[]).map(([bucket, actions]) => ({
        bucket: bucket.trim(),
        actions: actions.match(/[^\s,]+/g) ?? [],
      }));
      return [{ words: 'save', run: () => session.post(`${userPath(session, entity)}/policy`, { policy }) }];
    },
  };
  return (
    <Card
      title="Grants"
      hint="Actions on whole buckets, without a policy document."
      actions={<Offer ask={ask} label="Edit" change={() => editing} />}
    >
      {lines.length === 0 ? <p class="quiet">None.</p> : <Facts rows={lines} />}
    </Card>
  );
}

import type { VNode } from 'preact';
import { iam } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { LoginProviders } from '../connections/login_providers.tsx';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Heading, Name } from '../ui/parts.tsx';
import { EntityLink, Lines, LoadedCard } from './cards.tsx';
import { Offer, type Change } from './change_dialog.tsx';
import { disabling } from './common_changes.tsx';
import { allUsers, entityOf } from './entities.ts';

export function SignIn({ session }: PageProps): VNode {
  return (
    <>
      <Heading
        title="Sign-in"
        hint="People and programs can use an account that they already have, through OIDC or LDAP."
      />
      {session.person.admin && <LoginProviders session={session} />}
      {session.person.admin && <ProviderPeople session={session} />}
      <RoleProviders session={session} />
    </>
  );
}

function ProviderPeople({ session }: { readonly session: Session }): VNode {
  const byLog: Change = {
    title: 'Lock out a person who has no keys',
    verb: 'Lock out',
    body: (
      <>
        <p>Find the person in a line of the log that has "audit":"session", and copy its "user".</p>
        <label>
          User
          <input
            name="user"
            required
            autofocus
            pattern="[^:]+:sso\+[\da-f]{32}"
            placeholder={`${session.person.account_id}:sso+…`}
          />
        </label>
      </>
    ),
    steps: (field) => [
      { words: 'lock out', run: () => session.post(`/users/${encodeURIComponent(field('user'))}/disable`) },
    ],
  };
  return (
    <LoadedCard
      session={session}
      title="People of providers"
      hint="s3d remembers only those who have made a key or are locked out."
      needs="an administrator's rights"
      load={async () => (await allUsers(session)).filter(({ provider }) => provider !== undefined)}
      actions={(_, ask) => <Offer ask={ask} label="Lock out another" change={() => byLog} />}
    >
      {(users, ask) => (
        <Lines items={users}>
          {(user) => {
            const [isDisabled, name] = [user.disabled === true, user.display_name ?? user.name];
            const change = disabling(session, entityOf(user), { isDisabled, name });
            return (
              <>
                <div class="grow">
                  <EntityLink entity={entityOf(user)} text={name} />
                  <br />
                  <small>
                    <Name
                      text={`${user.provider ?? ''}, ${counted(user.keys.length, 'key')}, ${user.name}`}
                    />
                  </small>
                </div>
                {isDisabled && <Badge tone="bad">Locked out</Badge>}
                <Offer ask={ask} label={change.verb} change={() => change} />
              </>
            );
          }}
        </Lines>
      )}
    </LoadedCard>
  );
}

function RoleProviders({ session }: { readonly session: Session }): VNode {
  const load = async (): Promise<string[]> =>
    Array.from(
      (await iam(session, 'ListOpenIDConnectProviders')).querySelectorAll('Arn'),
      (arn) => arn.textContent,
    );
  const addition: Change = {
    title: 'Add a provider for roles',
    verb: 'Add',
    body: (
      <>
        <label>
          Issuer URL
          <input
            name="url"
            type="url"
            required
            autofocus
            placeholder="https://token.actions.githubusercontent.com"
          />
          <small>Gateways contact it only by HTTPS at a public address.</small>
        </label>
        <label>
          Audiences (client IDs), separated by commas
          <input name="clients" required autocapitalize="off" />
        </label>
      </>
    ),
    steps: (field) => {
      const clients = (field('clients').match(/[^\s,]+/g) ?? []).map(
        (id, at) => [`ClientIDList.member.${at + 1}`, id] as const,
      );
      return [
        {
          words: 'add',
          run: () =>
            iam(session, 'CreateOpenIDConnectProvider', {
              Url: field('url'),
              ...Object.fromEntries(clients),
            }),
        },
      ];
    },
  };
  const removal = (arn: string, url: string): Change => ({
    title: `Remove ${url}`,
    verb: 'Remove',
    confirmation: url,
    body: <p>Its tokens can no longer assume a role, and the sessions that they began end.</p>,
    steps: () => [
      {
        words: 'remove',
        run: () => iam(session, 'DeleteOpenIDConnectProvider', { OpenIDConnectProviderArn: arn }),
      },
    ],
  });
  return (
    <LoadedCard
      session={session}
      title="Providers that roles can trust"
      hint="Their tokens get nothing until a role's trust policy names them."
      needs="iam:ListOpenIDConnectProviders"
      load={load}
      actions={(_, ask) => <Offer ask={ask} label="Add" change={() => addition} />}
    >
      {(providers, ask) => (
        <Lines items={providers}>
          {(arn) => {
            const url = arn.slice(arn.indexOf('/') + 1);
            return (
              <>
                <div class="grow">
                  <Name text={arn} />
                  <br />
                  <Audiences session={session} arn={arn} />
                </div>
                <IconButton icon="trash" label={`Remove ${url}`} onClick={() => ask(removal(arn, url))} />
              </>
            );
          }}
        </Lines>
      )}
    </LoadedCard>
  );
}

/** Each provider costs a request, so only those that are shown are read. */
function Audiences({ session, arn }: { readonly session: Session; readonly arn: string }): VNode {
  const { value, error } = useLoaded(
    () => iam(session, 'GetOpenIDConnectProvider', { OpenIDConnectProviderArn: arn }),
    [arn],
  );
  const ids = value && Array.from(value.querySelectorAll('ClientIDList > member'), (id) => id.textContent);
  return (
    <small>
      Audiences: <Name text={ids?.join(', ') ?? error ?? '…'} />
    </small>
  );
}

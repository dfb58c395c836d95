import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { LoginChoices } from '../admin/console/api.ts';
import { hasCode, send } from './api/http.ts';
import { beginProviderLogin } from './api/provider_login.ts';
import { Session } from './api/session.ts';
import { Form } from './ui/dialog.tsx';
import { useAction, useLoaded } from './ui/hooks.ts';
import { NewPassword, newPasswordOf } from './ui/new_password.tsx';
import { Alert, Name } from './ui/parts.tsx';

const storageKey = 's3d.way';

/** The forms, each with the labels of its two inputs and their fields in the request. */
const ways = [
  {
    title: 'Access key',
    labels: ['Access key ID', 'Secret access key'],
    fields: ['access_key_id', 'secret_access_key'],
  },
  { title: 'Password', labels: ['User name', 'Password'], fields: ['user_name', 'password'] },
  { title: 'LDAP', labels: ['LDAP user name', 'LDAP password'], fields: ['ldap_name', 'password'] },
] as const;

interface LoginProps {
  readonly error?: string;
  readonly notice?: string | undefined;
  readonly onSession: (session: Session) => void;
}

/** Offers the providers, and always the local ways beside them. A secret is sent once and not kept. */
export function Login({ error, notice, onSession }: LoginProps): VNode {
  const choices = useLoaded(
    async () => JSON.parse((await send('/console/login')).responseText) as LoginChoices,
    [],
  );
  const leaving = useAction();
  const [chosen, setChosen] = useState(localStorage.getItem(storageKey));
  const offered = ways.filter(({ title }) => title !== 'LDAP' || choices.value?.ldap !== undefined);
  const way = offered.find(({ title }) => title === chosen) ?? ways[0];
  const choose = (title: string): void => {
    localStorage.setItem(storageKey, title);
    setChosen(title);
  };
  return (
    <main class="login card">
      <img src="/console/icon.svg" alt="" />
      <h1>Sign in to s3d</h1>
      {notice !== undefined && (
        <p class="notice good" role="status">
          {notice}
        </p>
      )}
      <Alert message={leaving.error ?? error ?? choices.error} />
      {choices.value?.oidc.map(({ name, label }) => (
        <button key={name} onClick={() => leaving.run(() => beginProviderLogin(name))}>
          <Name text={`Continue with ${label}`} />
        </button>
      ))}
      <div class="bar">
        {offered.map(({ title }) => (
          <button class="plain" aria-pressed={title === way.title} onClick={() => choose(title)}>
            <Name text={title === 'LDAP' ? (choices.value?.ldap ?? title) : title} />
          </button>
        ))}
      </div>
      <LoginForm key={way.title} way={way} onSession={onSession} />
      {way.title === 'Access key' && (
        <details>
          <summary>Where do I find my first key?</summary>
          <p class="quiet">
            In the store's config file, under <code>[[auth]]</code>. After <code>s3d init</code>, that is{' '}
            <code>config/server.toml</code>. In the store's folder, <code>s3d env</code> prints it too. With{' '}
            <code>s3d server</code>, enter <code>MINIO_ROOT_USER</code> and <code>MINIO_ROOT_PASSWORD</code>{' '}
            here. If somebody else runs the store, ask them for a key or a password.
          </p>
        </details>
      )}
    </main>
  );
}

function LoginForm({
  way,
  onSession,
}: Pick<LoginProps, 'onSession'> & { readonly way: (typeof ways)[number] }): VNode {
  const [mustChange, setMustChange] = useState(false);
  const submit = async (field: (name: string) => string): Promise<void> => {
    try {
      onSession(
        await Session.signIn({
          [way.fields[0]]: field('id').trim(),
          [way.fields[1]]: field('secret'),
          account_id: way.title === 'Password' ? field('account').trim() || undefined : undefined,
          new_password: mustChange ? newPasswordOf(field) : undefined,
        }),
      );
    } catch (error) {
      if (hasCode(error, 'PasswordChangeRequired')) setMustChange(true);
      throw error;
    }
  };
  return (
    <Form verb="Sign in" onSubmit={submit}>
      <label>
        {way.labels[0]}
        <input name="id" required autofocus autocomplete="username" autocapitalize="off" spellcheck={false} />
      </label>
      <label>
        {way.labels[1]}
        <input name="secret" type="password" required autocomplete="current-password" />
      </label>
      {way.title === 'Password' && (
        <label>
          Account
          <input name="account" placeholder="Only if your name is in several" autocapitalize="off" />
        </label>
      )}
      {mustChange && <NewPassword />}
    </Form>
  );
}

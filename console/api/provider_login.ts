/**
 * The browser's part of a login at an OIDC provider. The pending login stays in this tab's storage, which belongs to the
 * console's origin alone. A cookie would not do: pages on the S3 port can set it, and so sign a visitor in as somebody else.
 */
import type { ProviderLogin } from '../../admin/console/api.ts';
import { send } from './http.ts';
import { Session } from './session.ts';

const storageKey = 's3d.login';

/** Leaves the page for the provider's. */
export async function beginProviderLogin(provider: string): Promise<void> {
  const body = JSON.stringify({ provider, origin: location.origin });
  const answer = await send('/console/login', { method: 'POST', body });
  const { url, flow } = JSON.parse(answer.responseText) as ProviderLogin;
  sessionStorage.setItem(storageKey, JSON.stringify({ flow, hash: location.hash }));
  location.assign(url);
}

/** Begins the session with the provider's answer in the address, and returns to the section that was asked for. */
export async function finishProviderLogin(): Promise<Session> {
  const { flow, hash = '' } = JSON.parse(sessionStorage.getItem(storageKey) ?? '{}') as Record<
    string,
    string
  >;
  const query = location.search;
  sessionStorage.removeItem(storageKey);
  history.replaceState(null, '', `/console/${hash}`);
  if (flow === undefined) throw new Error('This login did not begin in this tab. Sign in again.');
  return Session.signIn({ flow, query });
}

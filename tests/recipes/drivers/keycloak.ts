/**
 * Plays an administrator of Keycloak and a browser.
 *
 * - `realm` makes the realm that the manual describes. All else has Keycloak's defaults.
 * - `roles` turns on "Add to ID token" for realm roles.
 * - `token NAME` prints a person's ID token.
 * - `console NAME` signs in to the console, and prints its answer.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';

const keycloak = 'http://127.0.0.1:8080';
const origin = 'https://127.0.0.1:9543';
const client = { client_id: 's3d', client_secret: 'secret-of-the-client' };
const password = 'password';

async function tokens(realm: string, fields: Record<string, string>): Promise<Record<string, string>> {
  const body = new URLSearchParams({ grant_type: 'password', scope: 'openid', password, ...fields });
  const answer = await fetch(`${keycloak}/realms/${realm}/protocol/openid-connect/token`, {
    method: 'POST',
    body,
  });
  assert(answer.ok, await answer.clone().text());
  return (await answer.json()) as Record<string, string>;
}

async function manage(method: string, path: string, body?: object): Promise<Response> {
  const { access_token: token } = await tokens('master', { client_id: 'admin-cli', username: 'admin' });
  const answer = await fetch(`${keycloak}/admin/realms${path}`, {
    method,
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: body === undefined ? null : JSON.stringify(body),
  });
  assert(answer.ok, await answer.clone().text());
  return answer;
}

async function makeRealm(): Promise<void> {
  const many = Array.from({ length: 250 }, () => randomUUID());
  const people = {
    ann: { groups: ['analysts'] },
    bob: { realmRoles: ['storage-admin'] },
    eve: { groups: ['canteen'] },
    max: { groups: ['analysts', ...many] },
  };
  const inTokens = { 'id.token.claim': 'true', 'access.token.claim': 'true', 'userinfo.token.claim': 'true' };
  await manage('POST', '', {
    realm: 'staff',
    enabled: true,
    roles: { realm: [{ name: 'storage-admin' }] },
    groups: ['analysts', 'canteen', ...many].map((name) => ({ name })),
    users: Object.entries(people).map(([username, rights]) => ({
      ...{ username, enabled: true, firstName: username, lastName: 'Doe', email: `${username}@example.com` },
      credentials: [{ type: 'password', value: password }],
      ...rights,
    })),
    clients: [
      {
        clientId: client.client_id,
        secret: client.client_secret,
        redirectUris: [`${origin}/console/callback`],
        directAccessGrantsEnabled: true,
        protocolMappers: [
          {
            name: 'groups',
            protocol: 'openid-connect',
            protocolMapper: 'oidc-group-membership-mapper',
            config: { 'claim.name': 'groups', 'full.path': 'false', ...inTokens },
          },
        ],
      },
    ],
  });
}

async function addRolesToIdTokens(): Promise<void> {
  interface Named {
    readonly id: string;
    readonly name: string;
  }
  type Scope = Named & { readonly protocolMappers: readonly (Named & { readonly config: object })[] };
  const scopes = (await (await manage('GET', '/staff/client-scopes')).json()) as Scope[];
  const scope = scopes.find(({ name }) => name === 'roles');
  const mapper = scope?.protocolMappers.find(({ name }) => name === 'realm roles');
  assert(scope !== undefined && mapper !== undefined);
  await manage('PUT', `/staff/client-scopes/${scope.id}/protocol-mappers/models/${mapper.id}`, {
    ...mapper,
    config: { ...mapper.config, 'id.token.claim': 'true' },
  });
}

async function signIn(username: string): Promise<string> {
  const post = (path: string, body: object): Promise<Response> =>
    fetch(`${origin}/console/${path}`, {
      method: 'POST',
      headers: { origin, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  const begun = await post('login', { provider: 'company', origin });
  assert(begun.ok, await begun.clone().text());
  const { url, flow } = (await begun.json()) as Record<'url' | 'flow', string>;
  const form = await fetch(url);
  const [, action = ''] = /action="([^"]+)"/.exec(await form.text()) ?? [];
  const cookies = form.headers.getSetCookie().map((cookie) => cookie.split(';')[0]);
  const back = await fetch(action.replaceAll('&amp;', '&'), {
    method: 'POST',
    redirect: 'manual',
    headers: { cookie: cookies.join('; ') },
    body: new URLSearchParams({ username, password }),
  });
  return (await post('session', { flow, query: new URL(back.headers.get('location') ?? '').search })).text();
}

const [command, username = ''] = process.argv.slice(2);
if (command === 'realm') await makeRealm();
else if (command === 'roles') await addRolesToIdTokens();
else if (command === 'console') process.stdout.write(await signIn(username));
else process.stdout.write((await tokens('staff', { ...client, username }))['id_token'] ?? '');

import { Hono } from 'hono';
import { z } from 'zod';
import { shownRights, type Credential } from '../../auth/credentials.ts';
import { StepsExceededError } from '../../auth/errors.ts';
import { evaluateAccess, principalArn } from '../../auth/policy/access.ts';
import { auditedAs } from '../../auth/policy/identity.ts';
import { auditAction, clientOf } from '../http/login.ts';
import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import type { AdminEnv } from '../options.ts';
import type { LoginChoices, Person, Tokens } from './api.ts';
import { Logins } from './logins.ts';
import { beginFlow } from './provider_flow.ts';
import { jsonBody, origin, required, smallBody, type RouteOptions } from './requests.ts';
import { proofOf, sessionCookie } from '../http/session_proof.ts';
import { sessionLifetimeMs, type Session } from '../http/sessions.ts';

const flowBody = z.strictObject({ provider: z.string().max(256), origin });

/** Routes that begin, describe and end a session. */
export function sessionRoutes(options: RouteOptions, throttle: LoginThrottle): Hono<AdminEnv> {
  const { sessions, providers, logger } = options;
  const app = new Hono<AdminEnv>();

  app.get('/login', (c) => {
    const choices = providers.choices();
    return c.json({
      oidc: choices.filter(({ kind }) => kind === 'oidc').map(({ name, label }) => ({ name, label })),
      ldap: choices.find(({ kind }) => kind === 'ldap')?.label,
    } satisfies LoginChoices);
  });

  app.post('/login', smallBody, async (c) => c.json(await beginFlow(await jsonBody(c, flowBody), options)));

  app.post('/session', smallBody, async (c) => {
    const body = await jsonBody(c, z.record(z.string(), z.unknown()));
    const { credential, keyless } = await new Logins(c, { ...options, throttle }).verify(body);
    const session = await sessions.begin(credential, keyless);
    c.header(
      'Set-Cookie',
      sessionCookie(c.env.incoming, { value: session.cookie, lifetimeMs: sessionLifetimeMs }),
    );
    c.res = c.json({
      ...describe(session, options),
      csrf_token: session.csrf,
      link_token: session.link,
    } satisfies Person & Tokens);
    auditAction(logger, c, { client: clientOf(c.env.incoming), ...auditedAs(credential) });
    return c.res;
  });

  app.get('/session', async (c) => {
    const session = required(await sessions.verify(proofOf(c.env.incoming), { allowStale: true }));
    return c.json(describe(session, options));
  });

  app.delete('/session', async (c) => {
    const { incoming } = c.env;
    const session = required(await sessions.verify(proofOf(incoming)));
    await sessions.end(session);
    c.header('Set-Cookie', sessionCookie(incoming, { value: '', lifetimeMs: 0 }));
    c.res = c.json({});
    auditAction(logger, c, { client: clientOf(incoming), ...auditedAs(session.credential) });
    return c.res;
  });
  return app;
}

function describe({ credential, expiresMs, keyless }: Session, options: RouteOptions): Person {
  const { policy, policies } = shownRights(credential);
  return {
    access_key_id: credential.accessKeyId,
    login: keyless?.kind ?? 'key',
    arn: principalArn(credential),
    name: credential.displayName,
    display_name: credential.accessKeyId === options.rootUser ? options.rootUser : credential.displayName,
    account_id: credential.accountId,
    admin: credential.admin,
    policy,
    policies: policies.map(({ source }) => source),
    may_list_identities: mayListIdentities(credential),
    expires: new Date(expiresMs).toISOString(),
    region: options.region,
    s3: options.s3Listener,
  };
}

/** Only the navigation depends on this, so it leaves out the conditions on a request. */
function mayListIdentities(credential: Credential): boolean {
  const { accountId } = credential;
  const lists = { user: 'Users', group: 'Groups', role: 'Roles', policy: 'Policies' };
  try {
    return Object.entries(lists).some(([kind, plural]) => {
      const request = { action: `iam:List${plural}`, resource: `arn:aws:iam::${accountId}:${kind}/` };
      return (
        evaluateAccess({ ...request, credential, resourceAccount: accountId, values: () => undefined })
          .decision === 'allowed'
      );
    });
  } catch (error) {
    // The call itself would be refused for the same reason.
    if (error instanceof StepsExceededError) return false;
    throw error;
  }
}

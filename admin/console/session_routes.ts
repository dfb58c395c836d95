import { Hono } from 'hono';
import { z } from 'zod';
import { currentCredentials } from '../../auth/credentials.ts';
import { equalInConstantTime, sha256Hex } from '../../auth/signature.ts';
import { askToWait, auditAction, auditRefusal, clientOf, loggedKeyId } from '../http/login.ts';
import type { LoginThrottle } from '../../base/login_throttle.ts';
import type { AdminEnv } from '../options.ts';
import type { Person, Tokens } from './api.ts';
import { ConsoleError, jsonBody, required, smallBody, type RouteOptions } from './requests.ts';
import { proofOf, sessionCookie } from '../http/session_proof.ts';
import { sessionLifetimeMs, type Session } from '../http/sessions.ts';

const loginBody = z.strictObject({
  access_key_id: z.string().min(1).max(256),
  secret_access_key: z.string().min(1).max(4096),
});

/** Routes that begin, describe and end a session. */
export function sessionRoutes(options: RouteOptions, throttle: LoginThrottle): Hono<AdminEnv> {
  const { sessions, credentials, logger } = options;
  const app = new Hono<AdminEnv>();

  app.post('/session', smallBody, async (c) => {
    const { access_key_id: accessKeyId, secret_access_key: secret } = await jsonBody(c, loginBody);
    const client = clientOf(c.env.incoming);
    const login = { address: client ?? '', accessKeyId };
    if (throttle.waitMs(login) > 0) return askToWait(c, throttle.waitMs(login));
    const credential = await currentCredentials(credentials).find(accessKeyId);
    // Parallel guesses may have failed during the lookup.
    if (throttle.waitMs(login) > 0) return askToWait(c, throttle.waitMs(login));
    const matches = equalInConstantTime(sha256Hex(secret), sha256Hex(credential?.secretAccessKey ?? ''));
    if (credential === undefined || !matches) {
      const reason = 'the access key or its secret is wrong';
      throttle.failed(login);
      const exists = credential !== undefined;
      auditRefusal(logger, c, { reason, client, accessKeyId: loggedKeyId(accessKeyId, { exists }) });
      throw new ConsoleError('AccessDenied', reason);
    }
    throttle.succeeded(login);
    const session = await sessions.begin(credential);
    c.header(
      'Set-Cookie',
      sessionCookie(c.env.incoming, { value: session.cookie, lifetimeMs: sessionLifetimeMs }),
    );
    c.res = c.json({
      ...describe(session, options),
      csrf_token: session.csrf,
      link_token: session.link,
    } satisfies Person & Tokens);
    auditAction(logger, c, { client, accessKeyId });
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
    auditAction(logger, c, { client: clientOf(incoming), accessKeyId: session.credential.accessKeyId });
    return c.res;
  });
  return app;
}

function describe({ credential, expiresMs }: Session, options: RouteOptions): Person {
  return {
    access_key_id: credential.accessKeyId,
    name: credential.displayName,
    account_id: credential.accountId,
    admin: credential.admin,
    policy: credential.policy,
    expires: new Date(expiresMs).toISOString(),
    region: options.region,
    s3: options.s3Listener,
  };
}

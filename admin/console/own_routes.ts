import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { auditedAs } from '../../auth/policy/identity.ts';
import { signedRequest } from '../../auth/request.ts';
import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import { claimedAddresses } from '../../base/http/proxy/claimed_addresses.ts';
import { requestClient } from '../../base/http/request_client.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { OwnAccess } from '../../iam/login/own_access.ts';
import { requestValues } from '../../iam/query/protocol.ts';
import { auditAction, clientOf } from '../http/login.ts';
import { proofOf } from '../http/session_proof.ts';
import { chosenKey, termsEdit } from '../keys/api.ts';
import type { AdminEnv } from '../options.ts';
import { describeKey } from '../users/user_json.ts';
import type { OwnKeys, OwnNewKey } from './api.ts';
import { Logins, password } from './logins.ts';
import { jsonBody, required, smallBody, type RouteOptions } from './requests.ts';

const dayMs = 86_400_000;
const keyBody = z.strictObject({
  description: termsEdit.shape.description.unwrap(),
  document: termsEdit.shape.document.unwrap(),
  expires: termsEdit.shape.expires.unwrap(),
  chosen: chosenKey.optional(),
  expires_s: z
    .int()
    .min(1)
    .max(3650 * 86_400)
    .optional(),
});
const passwordBody = z.strictObject({ old_password: password, new_password: password });

/** Routes for a person's own keys and password. */
export function ownRoutes(options: RouteOptions, throttle: LoginThrottle): Hono<AdminEnv> {
  const { sessions, directory, clock, region, logger } = options;
  const app = new Hono<AdminEnv>();

  /** Call it after the body has arrived, so that the rights are those of the present. */
  async function answer(c: Context<AdminEnv>, work: (own: OwnAccess) => Promise<unknown>): Promise<Response> {
    const { incoming } = c.env;
    const { credential } = required(await sessions.verify(proofOf(incoming)));
    const { source } = options.temporary.termsOf(credential);
    const client = clientOf(incoming);
    const request = {
      client,
      claimedAddresses: claimedAddresses(incoming),
      isSecure: requestClient(incoming).scheme === 'https',
      headers: signedRequest(incoming).headers,
    };
    const nowMs = clock();
    const own = new OwnAccess(directory, {
      credential,
      person: source.kind === 'external' ? source : undefined,
      client,
      nowMs,
      values: requestValues(request, { nowMs, region, dialect: options.dialect?.() }),
    });
    c.res = c.json((await work(own)) ?? {});
    if (c.req.method !== 'GET') auditAction(logger, c, { client, ...auditedAs(credential) });
    return c.res;
  }

  app.get('/keys', (c) =>
    answer(c, async (own): Promise<OwnKeys> => {
      const { keys, hasPassword, latestExpiryMs, ...refusals } = await own.describe();
      return {
        keys: await Promise.all(
          keys.map(async ({ sealedSecret: _, ...key }) => ({
            ...describeKey(key),
            expired: (key.terms?.expiresMs ?? Infinity) <= clock(),
            last_used: isoTime((await directory.lastUse(key.accessKeyId))?.atMs),
          })),
        ),
        has_password: hasPassword,
        create_refusal: refusals.createRefusal,
        update_refusal: refusals.updateRefusal,
        delete_refusal: refusals.deleteRefusal,
        enable_refusal: refusals.enableRefusal,
        choose_refusal: refusals.chooseRefusal,
        max_days: latestExpiryMs && Math.ceil((latestExpiryMs - clock()) / dayMs),
      };
    }),
  );

  app.post('/keys', smallBody, async (c) => {
    const { description, expires_s: seconds, expires, document, chosen } = await jsonBody(c, keyBody);
    return answer(c, async (own): Promise<OwnNewKey> => {
      const key = await own.createKey({
        description,
        lifetimeMs: seconds && seconds * 1000,
        expiresMs: expires,
        policy: document,
        chosen: chosen && { accessKeyId: chosen.access_key_id, secretAccessKey: chosen.secret_access_key },
      });
      c.set('subject', { createdKey: key.accessKeyId });
      return {
        access_key_id: key.accessKeyId,
        secret_access_key: key.secretAccessKey,
        expires: isoTime(key.expiresMs),
      };
    });
  });

  app.post('/keys/:id/terms', smallBody, async (c) => {
    const { expires, description, document } = await jsonBody(c, termsEdit);
    const terms = { expiresMs: expires, description, policy: document };
    c.set('subject', { terms });
    return answer(c, (own) => own.editKey(c.req.param('id'), terms));
  });

  app.post('/keys/:id/enable', (c) => answer(c, (own) => own.enableKey(c.req.param('id'))));
  app.post('/keys/:id/disable', (c) => answer(c, (own) => own.disableKey(c.req.param('id'))));
  app.delete('/keys/:id', (c) => answer(c, (own) => own.deleteKey(c.req.param('id'))));

  app.post('/password', smallBody, async (c) => {
    const { old_password: old, new_password: next } = await jsonBody(c, passwordBody);
    const logins = new Logins(c, { ...options, throttle });
    return answer(c, async (own) => {
      const user = await own.passwordUser();
      await logins.checkPassword(user, { password: old, name: user.name });
      await logins.replacePassword(user, { old, next });
    });
  });
  return app;
}

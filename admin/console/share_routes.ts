import { Hono } from 'hono';
import { z } from 'zod';
import { auditedAs } from '../../auth/policy/identity.ts';
import { given } from '../../base/given.ts';
import { isDotSegment } from '../../iam/store/path_names.ts';
import { auditAction, clientOf } from '../http/login.ts';
import type { AdminEnv } from '../options.ts';
import type { Link } from './api.ts';
import {
  ConsoleError,
  jsonBody,
  objectFields,
  origin,
  required,
  smallBody,
  versionId,
  type RouteOptions,
} from './requests.ts';
import { proofOf } from '../http/session_proof.ts';
import { presignedUrl } from '../../s3/client/signing.ts';

const expiryRule = 'expected 1 to 604800 seconds (7 days)';
const shareBody = z.strictObject({
  ...objectFields,
  version_id: versionId,
  expires_s: z.int(expiryRule).min(1, expiryRule).max(604_800, expiryRule),
  endpoint: origin,
});

/** Route that creates share links. They are presigned URLs, so S3 checks the key's rights each time one is used. */
export function shareRoutes({ sessions, region, clock, logger }: RouteOptions): Hono<AdminEnv> {
  const app = new Hono<AdminEnv>();
  app.post('/share', smallBody, async (c) => {
    const { bucket, key, version_id, endpoint, expires_s: askedSeconds } = await jsonBody(c, shareBody);
    const { credential } = required(await sessions.verify(proofOf(c.env.incoming)));
    const nowMs = clock();
    const leftSeconds = Math.ceil(((credential.expiresMs ?? Infinity) - nowMs) / 1000);
    const expiresSeconds = Math.max(1, Math.min(askedSeconds, leftSeconds));
    const object = new URL(`/${bucket}/${keyPath(key)}`, endpoint);
    if (version_id !== undefined) object.searchParams.set('versionId', version_id);
    const url = presignedUrl(object, { credential, region, nowMs, expiresSeconds });
    const expires = new Date(
      Math.min(nowMs + expiresSeconds * 1000, credential.expiresMs ?? Infinity),
    ).toISOString();
    c.set('subject', { bucket, key, ...given({ version_id }), endpoint, expires });
    c.res = c.json({ url, expires, shortened: expiresSeconds < askedSeconds } satisfies Link);
    auditAction(logger, c, { client: clientOf(c.env.incoming), ...auditedAs(credential) });
    return c.res;
  });
  return app;
}

/** Encodes a key for a URL. Slashes are encoded too if a browser would otherwise resolve dots between them. */
function keyPath(key: string): string {
  if (isDotSegment(key)) throw new ConsoleError('InvalidArgument', `key: no URL can name the key '${key}'`);
  const segments = key.split('/');
  return segments.map(encodeURIComponent).join(segments.some(isDotSegment) ? '%2F' : '/');
}

import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Hono, type Context } from 'hono';
import { z } from 'zod';
import { BackendError } from '../../backend/errors.ts';
import type { AdminEnv } from '../options.ts';
import { forwardedHeaders } from '../http/s3_entrance.ts';
import { objectFields, required, validated, versionId, type RouteOptions } from './requests.ts';
import { proofOf } from '../http/session_proof.ts';
import type { Session } from '../http/sessions.ts';
import { signedHeaders } from '../../s3/client/signing.ts';

/** Host of forwarded requests. The browser's own might be mistaken for the name of a bucket or a website. */
export const forwardedHost = 'console.invalid';

// The target is a parameter because browsers resolve `.` and `..` in a path, which would name another object.
const s3Query = z.object({
  target: z.string().regex(/^\/[\x21-\x7e]*$/, 'expected a percent-encoded path that begins with /'),
});
const contentQuery = z.object({
  ...objectFields,
  version_id: versionId,
  type: z
    .string()
    .regex(
      /^(?:(?:image|audio|video)\/[\w.+-]{1,64}|text\/plain|application\/pdf)$/,
      'expected text/plain, application/pdf, or an image, audio or video type',
    )
    .optional(),
});

const pdf = 'application/pdf';
/** A browser's PDF viewer doesn't start in a sandbox. The forced type and `nosniff` keep the content from being a page. */
const pdfPolicy = "default-src 'none'; frame-ancestors 'self'";

/** Routes that pass requests of a session to the APIs of S3, IAM and STS. */
export function s3Routes(options: RouteOptions): Hono<AdminEnv> {
  const { sessions } = options;
  const app = new Hono<AdminEnv>();

  // Only scripts can send the CSRF header, so a browser never renders these answers.
  app.on(['GET', 'PUT', 'POST', 'DELETE'], '/s3', async (c) => {
    const session = required(await sessions.verify(proofOf(c.env.incoming)));
    // The page would take the default for a header of the object, and store it in a copy. `Vary: *` still prevents caching.
    if (c.env.incoming.method === 'HEAD') c.env.outgoing.removeHeader('Cache-Control');
    return forward(c, { ...options, session, target: validated(c.req.query(), s3Query).target });
  });

  for (const service of ['iam', 'sts'] as const) {
    app.post(`/${service}`, async (c) => {
      const session = required(await sessions.verify(proofOf(c.env.incoming)));
      return forward(c, { ...options, session, target: '/', service });
    });
  }

  app.get('/content', async (c) => {
    const session = required(await sessions.verify(proofOf(c.env.incoming, c.req.query('token'))));
    const query = validated(c.req.query(), contentQuery);
    if (query.type === pdf) c.env.outgoing.setHeader('Content-Security-Policy', pdfPolicy);
    return forward(c, { ...options, session, target: contentTarget(query) });
  });
  return app;
}

/** Returns the target of a GetObject whose answer is an attachment or a PDF, whatever headers the object was stored with. */
function contentTarget({ bucket, key, type, version_id }: z.output<typeof contentQuery>): string {
  const name = key.slice(key.lastIndexOf('/') + 1);
  const query = new URLSearchParams({
    'response-content-type': type ?? 'application/octet-stream',
    'response-content-disposition': disposition(type === pdf ? 'inline' : 'attachment', name),
    'response-cache-control': 'no-store',
  });
  if (version_id !== undefined) query.set('versionId', version_id);
  // A download saves the stored bytes, which the browser would otherwise decompress.
  if (type === undefined) query.set('response-content-encoding', 'identity');
  return `/${bucket}/${encodeURIComponent(key)}?${query.toString()}`;
}

/** Returns a value of `Content-Disposition`. */
export function disposition(kind: 'inline' | 'attachment', fileName: string): string {
  const encoded = encodeURIComponent(fileName).replace(
    /['()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  );
  return `${kind};filename*=UTF-8''${encoded}`;
}

/**
 * Signs the request with the session's credentials, and lets the S3 app answer it on the browser's own connection. So policies
 * and access logs see the browser's address and TLS version.
 */
async function forward(
  c: Context<AdminEnv>,
  call: RouteOptions & {
    readonly session: Session;
    readonly target: string;
    readonly service?: 'iam' | 'sts';
  },
): Promise<Response> {
  const { incoming, outgoing } = c.env;
  const { session, target, region, service = 's3' } = call;
  const app = call.s3App();
  if (app === undefined) throw new BackendError('ServiceUnavailable', 'the gateway is starting or stopping');
  // The S3 app would wait for a `close` event that has already passed.
  if (outgoing.destroyed) return RESPONSE_ALREADY_SENT;
  const headers = { ...forwardedHeaders(incoming), host: forwardedHost };
  const signer = { credential: session.credential, region, service, nowMs: call.clock() };
  const method = incoming.method ?? 'GET';
  incoming.rawHeaders = Object.entries(signedHeaders({ method, target, headers }, signer)).flat();
  await app.fetch(new Request(`http://${forwardedHost}/`), {
    incoming,
    outgoing,
    target,
    isSignedHere: true,
  });
  return RESPONSE_ALREADY_SENT;
}

import { Hono } from 'hono';
import { html } from 'hono/html';
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import { BackendError } from '../../backend/errors.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { errorTable, refusalMessage, type Refusal } from '../../s3/errors.ts';
import type { Reply } from '../../s3/http/reply.ts';
import { askedPage, listObjectsV2 } from '../../s3/operations/objects/list_objects_v2.ts';
import { keyGrants } from '../http/key_rights.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { answerByS3 } from '../http/s3_entrance.ts';
import { browsePage } from './browse.ts';
import { overviewPage } from './overview.ts';
import { page, pagePolicy, stylesheet } from './page.ts';

const bucketsShown = 1000;
const keysPerPage = 200;
const pageHeaders = {
  'Content-Security-Policy': pagePolicy,
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'no-referrer',
  'Cache-Control': 'no-store',
};

/** Routes of the status pages. They are read-only, have no scripts, and take Basic or SigV4 credentials. */
export function consoleRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend, view } = options;
  const app = new Hono<AdminEnv>();

  app.get('/console.css', (c) => c.body(stylesheet, 200, { 'Content-Type': 'text/css; charset=utf-8' }));

  app.get('/', async (c) => {
    const listed = keyGrants(c, 's3:ListAllMyBuckets')
      ? await backend.listBuckets({ owner: c.var.owner, maxBuckets: bucketsShown })
      : undefined;
    return c.html(overviewPage(view, listed?.buckets), 200, pageHeaders);
  });

  app.get('/browse/:bucket', (c) => {
    const bucket = c.req.param('bucket');
    const { prefix = '', after } = c.req.query();
    return answerByS3(c, options, {
      method: 'GET',
      bucket,
      query: {
        'list-type': '2',
        prefix,
        delimiter: '/',
        'start-after': after,
        'max-keys': String(keysPerPage),
      },
      operation: {
        name: listObjectsV2.name,
        handle: async (call) => pageReply(200, browsePage({ bucket, prefix }, await askedPage(call))),
      },
      refused: (refusal, { status }) => pageReply(status, errorPage(refusal)),
    });
  });

  app.onError(async (error, c) => {
    if (!(error instanceof BackendError)) throw error;
    return c.html(errorPage(error), errorTable[error.code].status as ContentfulStatusCode, pageHeaders);
  });
  return app;
}

function errorPage(refusal: Refusal): ReturnType<typeof page> {
  return page(refusal.code, html`<p>${visibleText(refusalMessage(refusal))}</p>`);
}

async function pageReply(status: number, content: ReturnType<typeof page>): Promise<Reply> {
  const headers = { ...pageHeaders, 'Content-Type': 'text/html; charset=UTF-8' };
  return { status, headers, body: String(await content) };
}

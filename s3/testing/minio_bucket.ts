import { hash } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { dayMs, inBucket, Site } from '../../backend/replication/testing/site.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { createHarness, type TestRequest } from './harness.ts';

/** Opens a store in the dialect `minio` with the versioned bucket `photos`. It ends with the test. */
export async function openMinioBucket() {
  const chosen = { dialect: dialects.minio };
  const dialect = () => chosen.dialect;
  const site = await Site.open({ dialect, lifecycle: { rowsPerPage: 2 } });
  onTestFinished(() => site[Symbol.asyncDispose]());
  await site.set({ 'object-lock': undefined });
  const s3 = createHarness({ backend: site.engine, dialect });
  /** @param line the method, and what follows the bucket's name in the target */
  const send = (line: string, more: Partial<TestRequest> = {}): Promise<Response> => {
    const [method = '', path = ''] = line.split(' ');
    const digest = more.body === undefined ? {} : { 'content-md5': hash('md5', more.body, 'base64') };
    return s3.send({
      ...more,
      method,
      target: `/${inBucket.bucket}${path}`,
      headers: { ...digest, ...more.headers },
    });
  };
  return {
    site,
    chosen,
    send,
    status: async (...request: Parameters<typeof send>): Promise<number> => (await send(...request)).status,
    /** @param versions such as `a=1 a=2 b=1` */
    fill: async (versions: string): Promise<void> => {
      for (const [key = '', content = ''] of versions.split(' ').map((one) => one.split('=')))
        await site.put(key, content);
    },
    contents: async (): Promise<string> => (await site.contents()).join(' '),
    passAfter: async (days: number): Promise<void> => {
      site.nowMs += days * dayMs;
      await site.engine.runLifecycle();
    },
  };
}

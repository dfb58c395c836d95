import type { Backend } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { crossOriginRequest } from '../cors/request.ts';
import type { CorsRules } from '../cors/rules.ts';
import type { Exchange, Services } from '../exchange.ts';

interface CorsOptions {
  readonly backend: Pick<Backend, 'headBucket'>;
  readonly cors: CorsRules;
  readonly dialect: Services['dialect'];
}

/**
 * Adds the CORS headers that let a browser show the answer to a page of another origin. Errors get them too, so that
 * the page can tell its user why the request failed.
 */
export async function crossOrigin(exchange: Exchange, options: CorsOptions): Promise<void> {
  const { resource, headers, method, signal } = exchange;
  const asked = crossOriginRequest(headers, method);
  if (asked === undefined || resource === undefined || method === 'OPTIONS') return;
  const dialect = options.dialect();
  const ofBucket =
    resource.level === 'service'
      ? undefined
      : await corsSetting(options, { bucket: resource.bucket, signal });
  const setting = ofBucket ?? (dialect.defaultCors ? options.cors.defaultSetting : undefined);
  if (setting !== undefined) exchange.answerHeaders = options.cors.answer(setting, asked, dialect) ?? {};
}

/**
 * Returns the bucket's CORS configuration, without an access check: it applies to everybody's requests. Returns
 * undefined if the bucket can't be read.
 */
async function corsSetting(
  { backend, cors }: CorsOptions,
  request: { readonly bucket: string; readonly signal: AbortSignal },
): Promise<string | undefined> {
  try {
    const bucket = await backend.headBucket({ ...request, authorize: () => undefined });
    return bucket.settings.get('cors') ?? cors.defaultSetting;
  } catch (error) {
    // The operation will get the same error and report it to the client.
    if (error instanceof BackendError) return undefined;
    throw error;
  }
}

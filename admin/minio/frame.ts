import { createHash } from 'node:crypto';
import { currentCredentials, findAgain, type Credential } from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import {
  minioRefusal,
  type BodyWanted,
  type MinioAdminAnswer,
  type MinioAdminApi,
  type MinioAdminRequest,
} from '../../auth/minio_admin_api.ts';
import { auditedAs } from '../../auth/policy/identity.ts';
import { mayBeAllowed } from '../../auth/policy/reach.ts';
import type { PayloadCheck } from '../../auth/request.ts';
import { given } from '../../base/given.ts';
import { answerOf } from '../../control/error_answers.ts';
import { QueryError } from '../../iam/query/errors.ts';
import { requestValues } from '../../iam/query/protocol.ts';
import { UserRefusedError } from '../../iam/store/user_refusals.ts';
import { errorTable } from '../../s3/errors.ts';
import { missingAdminRoute } from '../../s3/minio/paths.ts';
import { HttpError } from '../http/errors.ts';
import { refuseOutdated } from '../http/outdated.ts';
import type { AdminOptions } from '../options.ts';
import { invalidArgument, MinioCall } from './call.ts';
import { logIn } from './login.ts';
import { metricsPages, type MetricsOptions } from './metrics/pages.ts';
import { accessDenied, mayAdministerStore, type AdminRequest } from './rights.ts';
import type { MinioRoute } from './route.ts';
import { minioRoutes } from './routes.ts';
import { SealedBodies } from './sealed_bodies.ts';
import { Traces } from './traces.ts';

const maxBodyBytes = 256 * 1024;
const maxCalls = 64;

export type MinioAdminOptions = MetricsOptions & MinioCall['options'] & Pick<AdminOptions, 'outdated'>;

/** Signer and call of a request, set as they become known. The answer and the audit log use them. */
interface Progress {
  signer?: MinioAdminAnswer['signer'];
  call?: MinioCall;
}

/** Returns MinIO's admin API. It runs on the main thread. */
export function minioAdminApi(options: MinioAdminOptions): MinioAdminApi {
  const frame = new Frame(options);
  return (request) => frame.answer(request);
}

class Frame {
  readonly #options: MinioAdminOptions;
  readonly #bodies = new SealedBodies();
  readonly #metrics: ReturnType<typeof metricsPages>;
  readonly #traces: Traces;
  #calls = 0;

  constructor(options: MinioAdminOptions) {
    this.#options = options;
    this.#metrics = metricsPages(options);
    this.#traces = new Traces(options);
  }

  async answer(request: MinioAdminRequest): Promise<MinioAdminAnswer | BodyWanted> {
    const { logger, view } = this.#options;
    const { method, rawPath: path, client, requestId } = request;
    const progress: Progress = {};
    const answer = await this.#serve(request, progress).catch((error: unknown) => {
      const refusal = refusalOf(error, { isForAnybody: progress.signer?.credential.admin !== true });
      if (refusal.status === 500) logger.error({ err: error, requestId, path }, 'admin request failed');
      // For some routes, mc discards the answer before it reads the sentence.
      if (refusal.status === 501 && progress.signer !== undefined)
        logger.info({ requestId, path, reason: refusal.message }, "refused a call of MinIO's admin API");
      return minioRefusal(refusal, request);
    });
    const { signer, call } = progress;
    if (signer !== undefined && 'status' in answer && method !== 'GET' && method !== 'HEAD') {
      const done = { method, path, ...given({ subject: call?.subject }), status: answer.status };
      logger.info({ audit: 'action', client, ...auditedAs(signer.credential), ...done }, 'admin action');
      if (call !== undefined) view.invalidate?.();
    }
    return { ...answer, signer };
  }

  async #serve(request: MinioAdminRequest, progress: Progress): Promise<MinioAdminAnswer | BodyWanted> {
    const options = this.#options;
    if (request.stream !== undefined) return this.#traces.next(request.stream);
    if (request.isScrape === true) return this.#metrics(request);
    await refuseOutdated(options, { method: request.method, path: request.rawPath });
    const { credential, signedAtMs, payload } = await logIn(request, options);
    progress.signer = { credential, signedAtMs };
    if (request.method === 'GET' && /^\/minio\/admin\/v[34]\/trace$/.test(request.rawPath))
      return this.#traces.open(request, () => this.#requireTracer(request, credential));
    const { route, name } = findRoute(request);
    const nowMs = options.clock();
    const { region } = options;
    const values = requestValues(
      { ...request, headers: new Map(request.headers) },
      { nowMs, region, dialect: options.dialect?.() },
    );
    const asked = { credential, action: route.action, values };
    requireRight(route, asked, options);
    if (route.body !== undefined && request.body === undefined) return { maxBytes: maxBodyBytes };
    if (this.#calls >= maxCalls)
      throw new HttpError('Too many requests are in progress', { code: 'SlowDown', status: 503 });
    this.#calls += 1;
    try {
      const sent = route.body === undefined ? new Uint8Array() : verifiedBody(request, payload);
      const body = route.body === 'sealed' ? await this.#bodies.open(sent, credential) : sent;
      const seal = route.sealsAnswer && (await this.#bodies.sealer(credential));
      const currentCredential = (): Promise<Credential> => this.#findAgain(credential);
      // The caller may have lost its rights while it waited for a key.
      if (route.body === 'sealed' || seal !== undefined) {
        asked.credential = await currentCredential();
        requireRight(route, asked, options);
      }
      progress.call = new MinioCall({ ...asked, options, request, name, body, nowMs, currentCredential });
      const result = await route.handle(progress.call);
      const status = route.status ?? 200;
      if (result === undefined) return { status, headers: {}, body: new Uint8Array() };
      const json = Buffer.from(JSON.stringify(result));
      const headers = { 'content-type': seal ? 'application/octet-stream' : 'application/json' };
      return { status, headers, body: seal?.(json) ?? json };
    } finally {
      this.#calls -= 1;
    }
  }

  async #requireTracer(request: MinioAdminRequest, signer: Credential): Promise<void> {
    const { clock, region } = this.#options;
    const values = requestValues(
      { ...request, headers: new Map(request.headers) },
      { nowMs: clock(), region, dialect: this.#options.dialect?.() },
    );
    const asked = { credential: await this.#findAgain(signer), action: 'admin:ServerTrace', values };
    if (!mayAdministerStore(asked, this.#options)) throw accessDenied(asked.action);
  }

  async #findAgain(credential: Credential): Promise<Credential> {
    const now = await findAgain(currentCredentials(this.#options.credentials), credential);
    if (now?.secretAccessKey === credential.secretAccessKey && now.accountId === credential.accountId)
      return now;
    throw new AuthError('InvalidAccessKeyId', "The caller's credentials were revoked during the call");
  }
}

function findRoute({ method, rawPath }: MinioAdminRequest): { route: MinioRoute; name: string } {
  const path = /^\/minio\/admin\/v[34]\/(.*)$/.exec(rawPath)?.[1];
  const nameAt = (path?.lastIndexOf('/') ?? 0) + 1;
  const route = minioRoutes.find(
    (row) => row.method === method && (row.path === path || row.path === `${path?.slice(0, nameAt) ?? ''}*`),
  );
  if (route === undefined || path === undefined) throw missingAdminRoute(rawPath);
  try {
    return { route, name: decodeURIComponent(path.slice(nameAt)) };
  } catch {
    throw invalidArgument('The path has a wrong escape');
  }
}

function requireRight({ needs }: MinioRoute, asked: AdminRequest, options: AdminOptions): void {
  if (needs === 'nothing') return;
  const isAllowed =
    needs === 'store'
      ? mayAdministerStore(asked, options)
      : needs.some((action) => mayBeAllowed(asked.credential, `iam:${action.toLowerCase()}`));
  if (!isAllowed) throw accessDenied(asked.action);
}

/** Whoever sees the headers of a request without its body's hash could send them again with another body. */
function verifiedBody({ body = new Uint8Array() }: MinioAdminRequest, payload: PayloadCheck): Uint8Array {
  if (payload.kind === 'sha256' && payload.hex === createHash('sha256').update(body).digest('hex'))
    return body;
  throw new AuthError(
    'XAmzContentSHA256Mismatch',
    "The signature must cover the SHA-256 of the request's body",
  );
}

function refusalOf(
  error: unknown,
  audience: { readonly isForAnybody: boolean },
): Parameters<typeof minioRefusal>[0] {
  if (error instanceof AuthError)
    return { ...errorTable[error.code], code: error.code, message: error.message };
  if (error instanceof QueryError || error instanceof HttpError) return error;
  if (error instanceof UserRefusedError && error.code === 'Busy')
    return { status: 503, code: 'SlowDown', message: error.message };
  return answerOf(error instanceof Error ? error : new Error(String(error)), audience);
}

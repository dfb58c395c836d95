/** Runs S3's operations inside the process, for a caller who is already authenticated. */
import { createHash } from 'node:crypto';
import type { Credential } from '../../auth/credentials.ts';
import type { RequestClient } from '../../base/http/request_client.ts';
import type { S3App } from '../../s3/app.ts';
import type { Call, Services, TranslatedRequest } from '../../s3/exchange.ts';
import { WebClientBody } from '../../s3/http/client_body.ts';
import { RequestHeaders } from '../../s3/http/headers.ts';
import { emptyReply } from '../../s3/http/reply.ts';
import type { SettingRequest } from '../../s3/settings/setting.ts';

const url = 'http://admin.invalid/';

export interface BucketCall extends SettingRequest {
  readonly bucket: string;
  readonly subresource?: string;
}

export interface S3Caller {
  readonly s3: S3App;
  readonly credential: Credential;
  /** For the conditions of policies. */
  readonly client: RequestClient;
  /** Replaces services of the S3 app for this caller. */
  readonly services?: (usual: Services) => Services;
}

/** Runs a request that is limited, counted and logged like any other. Throws what the operation throws. */
export async function send(caller: S3Caller, request: BucketCall): Promise<void> {
  await exchange(caller, { ...request, name: request.operation.name }, (call) => run(call, request));
}

/** Runs work that only reads. Logs show it as one ListBuckets, and not as the changes that it tries out. */
export function reading<T>(caller: S3Caller, work: (call: Call) => Promise<T>): Promise<T> {
  return exchange(caller, { method: 'GET', bucket: '', name: 'ListBuckets' }, work);
}

/** Runs an operation with the caller and the services of another call. */
export async function run(
  call: Call,
  { method, operation, bucket, body = '', headers = {} }: BucketCall,
): Promise<void> {
  await operation.handle({
    ...call,
    method,
    bucket,
    operation: operation.name,
    headers: RequestHeaders.fromRaw([
      'content-md5',
      createHash('md5').update(body).digest('base64'),
      ...Object.entries(headers).flat(),
    ]),
    body: new WebClientBody(new Request(url, { method: 'PUT', body })),
    access: call.bucket === bucket ? call.access : {},
  });
}

async function exchange<T>(
  { s3, credential, client, services = (usual) => usual }: S3Caller,
  request: Pick<BucketCall, 'method' | 'bucket' | 'subresource'> & { readonly name: string },
  work: (call: Call) => Promise<T>,
): Promise<T> {
  const { method, bucket, subresource, name } = request;
  let outcome: Promise<T> | undefined;
  let refusal: Error | undefined;
  const owner = { id: credential.accountId, displayName: credential.displayName };
  const translated: TranslatedRequest = {
    method,
    headers: RequestHeaders.fromRaw([]),
    caller: {
      kind: 'signed',
      credential,
      owner,
      presigned: false,
      authType: 'REST-HEADER',
      signedAtMs: Date.now(),
    },
    payload: { kind: 'unsigned' },
    operation: {
      name,
      async handle(call) {
        const { address: remoteAddress, claimedAddresses, scheme, tls } = client;
        outcome = work({
          ...call,
          remoteAddress,
          claimedAddresses: () => claimedAddresses,
          scheme,
          tls,
          services: services(call.services),
        });
        await outcome;
        return emptyReply(200);
      },
    },
    refused(error, reply) {
      refusal = error;
      return emptyReply(reply.status);
    },
  };
  const target = subresource === undefined ? `/${bucket}` : `/${bucket}?${subresource}`;
  await s3.fetch(new Request(url, { method }), { target, translated });
  if (outcome === undefined) throw refusal ?? new Error(`${name} was neither run nor refused`);
  return outcome;
}

/** Returns an object that has the given methods, and otherwise those of `target`. */
export function overriding<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const member: unknown = Reflect.get(methods, name) ?? Reflect.get(target, name);
      // Methods need their own object for its private fields.
      return typeof member === 'function' ? (member.bind(target) as unknown) : member;
    },
  });
}

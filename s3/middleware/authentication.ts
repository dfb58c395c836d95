import { authenticate, authenticateCurrent, type AuthenticateOptions } from '../../auth/authenticate.ts';
import type { Authenticated } from '../../auth/request.ts';
import { given } from '../../base/given.ts';
import { refusedArgument } from '../errors.ts';
import type { Caller, Exchange, S3Env, Services } from '../exchange.ts';
import type { Query } from '../http/query.ts';
import { servedSettings } from '../settings/table.ts';

type AuthenticationOptions = Pick<
  Services,
  'credentials' | 'region' | 'anyRegion' | 'clock' | 'olderSignatures' | 'dialect'
>;

/** Identifies the caller. Permissions are checked later, when the bucket is known. */
export async function identifyCaller(
  exchange: Exchange,
  { translated }: S3Env['Bindings'],
  options: AuthenticationOptions,
): Promise<void> {
  // The signature of such a call covers its body, so the Query protocol checks it.
  if (exchange.isQueryCall === true) return;
  if (translated !== undefined) {
    exchange.caller = translated.caller;
    exchange.payload = translated.payload;
    return;
  }
  if (exchange.method === 'OPTIONS' || exchange.resource?.website === true) {
    // Browsers send preflight requests without credentials, even for a URL that is presigned for another method.
    // Websites are always read anonymously.
    exchange.caller = { kind: 'anonymous' };
    exchange.payload = { kind: 'unsigned' };
    return;
  }
  const authenticated = await (changesAccess(exchange) ? authenticateCurrent : authenticate)(
    {
      method: exchange.method,
      rawPath: exchange.target.rawPath,
      rawQuery: exchange.target.rawQuery,
      headers: exchange.headers.map,
    },
    {
      credentials: options.credentials,
      isPrivate: exchange.isPrivate,
      nowMs: options.clock(),
      region: options.region,
      anyRegion: options.anyRegion === true || asksForRegion(exchange),
      service: 's3',
      older: olderOptions(exchange, options),
      headerInQuery: (name) => exchange.query && hoistedHeaders(exchange.query, undefined).get(name),
    },
  );
  exchange.payload = authenticated.payload;
  exchange.caller = callerOf(authenticated);
  if (authenticated.kind === 'signed' && authenticated.presigned && exchange.query !== undefined) {
    exchange.headers = exchange.headers.withDefaults(hoistedHeaders(exchange.query, authenticated.version));
    // A hash that the signer didn't choose is verified, but doesn't meet the conditions of a policy.
    const hash = 'x-amz-content-sha256';
    if (exchange.query.get('X-Amz-SignedHeaders')?.split(';').includes(hash) === false) {
      exchange.headers = exchange.headers.without([hash]);
    }
  }
}

export function callerOf(authenticated: Authenticated): Caller {
  if (authenticated.kind === 'anonymous') return { kind: 'anonymous' };
  const { credential, presigned, signedAtMs, version } = authenticated;
  const owner = { id: credential.accountId, displayName: credential.displayName };
  const authType = presigned ? 'REST-QUERY-STRING' : 'REST-HEADER';
  return { kind: 'signed', credential, owner, presigned, authType, signedAtMs, ...given({ version }) };
}

/**
 * Returns the options for signature version 2, or undefined if the request may not have it. `presigned` allows it only for
 * objects: this version doesn't sign the parameters of listings, so whoever has the URL of one could change its prefix.
 */
function olderOptions(
  { method, resource }: Exchange,
  { olderSignatures, dialect }: AuthenticationOptions,
): AuthenticateOptions['older'] {
  const accepted = olderSignatures();
  if (accepted === 'off' || (accepted === 'presigned' && resource?.level !== 'object')) return undefined;
  return {
    hostedBucket: resource?.hosted === true ? resource.bucket : undefined,
    inHeader: accepted === 'all',
    ...(method === 'GET' && dialect().signatureV2 ? { mayOmit: unsignedByMinio } : {}),
  };
}

/** MinIO's clients don't sign these in version 2. */
const unsignedByMinio = ['object-lock', 'attributes', 'policyStatus'];

/** Sub-resources that say who has access. */
const accessResources = servedSettings.filter((of) => of.controlsAccess === true).map((of) => of.subresource);

/** Returns whether the request changes who has access, so that it needs the caller's key as it is now. */
function changesAccess({ method, query }: Exchange): boolean {
  return method !== 'GET' && method !== 'HEAD' && accessResources.some((name) => query?.has(name) === true);
}

/**
 * Returns whether the request is GetBucketLocation. S3 accepts any region in the signature of this request, because
 * clients send it to find out the bucket's region.
 */
function asksForRegion(exchange: Exchange): boolean {
  const { method, resource, query } = exchange;
  return method === 'GET' && resource?.level === 'bucket' && query?.has('location') === true;
}

/**
 * Query parameters of a presigned URL that don't count as headers: they belong to the signature, or S3 accepts them
 * only as real headers.
 */
const notHoisted =
  /^x-amz-(?:algorithm|credential|date|expires|signedheaders|signature|security-token|content-sha256|checksum-.*|sdk-checksum-algorithm|user-agent)$/;

const headerName = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;

/** Other headers that clients put into the query of a presigned URL, and S3 honours there. */
const hoistedConditions: ReadonlySet<string> = new Set(['if-match', 'if-none-match']);
const hoistedByOlder: ReadonlySet<string> = new Set(['content-md5', 'content-type']);

/** Returns those query parameters of a presigned URL that count as headers. All of them are signed. */
function hoistedHeaders(query: Query, version: 2 | undefined): Map<string, readonly string[]> {
  const hoisted = new Map<string, readonly string[]>();
  for (const [name, value] of query.entries()) {
    const header = name.toLowerCase();
    const counts =
      header.startsWith('x-amz-') || (version === 2 ? hoistedByOlder : hoistedConditions).has(header);
    if (!counts || notHoisted.test(header)) continue;
    if (!headerName.test(header)) {
      throw refusedArgument(name, 'This is not the name of a header.');
    }
    hoisted.set(header, [value]);
  }
  return hoisted;
}

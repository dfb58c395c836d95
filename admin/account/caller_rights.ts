import type { Context } from 'hono';
import type { Authorize, Bucket } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { claimingClient } from '../../base/http/proxy/claimed_addresses.ts';
import type { RequestClient } from '../../base/http/request_client.ts';
import { accessPolicies } from '../../s3/access/condition_keys.ts';
import { isPermitted, requireGrant, type AccessSubject } from '../../s3/authorization.ts';
import { S3Error } from '../../s3/errors.ts';
import type { AccessCall } from '../../s3/exchange.ts';
import { RequestHeaders } from '../../s3/http/headers.ts';
import { Query } from '../../s3/http/query.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';

/** Compiles bucket policies, and keeps the recent ones. */
export const bucketPolicies = accessPolicies();
const folderQuery = Query.parse('delimiter=%2F&max-keys=1000');

/** The caller of a request that didn't come through the admin listener. */
interface Asker extends Pick<AdminEnv['Variables'], 'credential' | 'owner' | 'signedAtMs'> {
  readonly method: string;
  readonly client: RequestClient;
  readonly header: (name: string) => string | undefined;
}

function askerOf(c: Context<AdminEnv>): Asker {
  const { credential, owner, signedAtMs } = c.var;
  const client = claimingClient(c.env.incoming);
  return {
    credential,
    owner,
    signedAtMs,
    client,
    method: c.req.method,
    header: (name) => c.req.header(name),
  };
}

/**
 * Decides what S3 would allow the caller of a request: by its policies and limits, the bucket's policy and ACL, and the
 * client's address and TLS version. All decisions of one instance share a budget of steps.
 */
export class CallerRights {
  readonly #call: AccessCall;

  /** @param options.isAnonymous decides as if the same client had sent no credentials */
  constructor(
    c: Context<AdminEnv> | Asker,
    options: Pick<AdminOptions, 'region' | 'access' | 'dialect'> & { readonly isAnonymous?: true },
  ) {
    const { region, access, isAnonymous = false, dialect = () => dialects.aws } = options;
    const clock = access?.clock ?? Date.now;
    const asker = 'credential' in c ? c : askerOf(c);
    const { credential, owner, signedAtMs = clock(), method } = asker;
    const { address, claimedAddresses, scheme, tls } = asker.client;
    // Headers of S3 have no effect on these routes, so they must not meet a condition.
    const headers = ['user-agent', 'referer'].flatMap((name) => {
      const value = asker.header(name);
      return value === undefined ? [] : [name, value];
    });
    this.#call = {
      ...{ operation: '', method, key: '', query: Query.empty, access: {} },
      claimedAddresses: () => claimedAddresses,
      ...{ scheme, tls, remoteAddress: address, headers: RequestHeaders.fromRaw(headers) },
      caller: isAnonymous
        ? { kind: 'anonymous' }
        : { kind: 'signed', credential, owner, presigned: false, authType: 'REST-HEADER', signedAtMs },
      services: { policies: bucketPolicies, region, clock, dialect },
    };
  }

  /** @param action spelled as in S3's manual, such as `s3:ListBucket` */
  allows(action: string, bucket: Bucket, subject: AccessSubject = {}): boolean {
    return isPermitted(this.#call, action, [bucket], subject);
  }

  /** Returns the check that a call of the backend takes. It throws AccessDenied unless the action is allowed. */
  authorize(action: string, subject: AccessSubject = {}): Authorize {
    return (...found) => {
      if (!isPermitted(this.#call, action, found, subject))
        throw new BackendError('AccessDenied', `this needs the right ${action}`);
    };
  }

  /** Returns whether the caller may list one level below a prefix, with the delimiter `/`. */
  mayListFolder(bucket: Bucket, prefix: string): boolean {
    return isPermitted({ ...this.#call, query: folderQuery }, 's3:ListBucket', [bucket], { prefix });
  }

  mayListAllBuckets(): boolean {
    try {
      requireGrant(this.#call, 's3:ListAllMyBuckets', '*');
      return true;
    } catch (error) {
      if (error instanceof S3Error && error.code === 'AccessDenied') return false;
      throw error;
    }
  }
}

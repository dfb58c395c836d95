import { s3Arn } from '../../../auth/policy/own_rights.ts';
import type { Authorize, Bucket, ObjectMetadata } from '../../../backend/backend.ts';
import type { WatchedChange } from '../../../backend/change_feed.ts';
import { BackendError } from '../../../backend/errors.ts';
import {
  authorize,
  controlsAccess,
  isPermitted,
  ownDecision,
  renewCaller,
  requireGrant,
  type AccessSubject,
  isDenied,
} from '../../authorization.ts';
import { S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { Query } from '../../http/query.ts';

/** The parts of a change that a caller may see besides its key, size, ETag and time. */
export interface Shown {
  readonly version: boolean;
  readonly origin: boolean;
  readonly userAgent: boolean;
  readonly metadata: ObjectMetadata | undefined;
}

/** Returns what the caller may see of a change, or undefined if it must not learn of it. */
type Viewer = (change: WatchedChange) => Promise<Shown | undefined>;

/** Decides what a watch may show, by the caller's rights and the buckets' policies as they are at that moment. */
export class WatchAccess {
  readonly #call: Call;
  readonly #prefix: string;
  readonly #expiresMs: number;
  #bucket: Bucket | undefined;

  constructor(call: Call, prefix: string) {
    this.#call = call;
    this.#prefix = prefix;
    this.#expiresMs = expiryOf(call);
  }

  /**
   * Checks that the caller may still watch.
   * @throws S3Error, AuthError or BackendError with the reason
   */
  async check(): Promise<void> {
    await this.checkCaller();
    const { bucket: name, services, signal, access } = this.#call;
    if (name === '') return;
    const mayList = authorize(this.#plainCall(), this.#neededAction(), { prefix: this.#prefix });
    await services.backend.headBucket({
      bucket: name,
      signal,
      authorize: (bucket) => {
        access.bucket = this.#bucket ??= bucket;
        if (!isSame(bucket, this.#bucket.id))
          throw new BackendError('NoSuchBucket', 'The bucket was deleted.', { BucketName: name });
        mayList(bucket);
        if (this.#isListenDenied(bucket)) throw new S3Error('AccessDenied');
      },
    });
  }

  /** The part of `check` that needs no bucket. */
  async checkCaller(): Promise<void> {
    const { caller, services, bucket } = this.#call;
    if (services.clock() > this.#expiresMs) throw new S3Error('AccessDenied', 'Request has expired');
    const secret = (): string => (caller.kind === 'signed' ? caller.credential.secretAccessKey : '');
    const signedWith = secret();
    await renewCaller(this.#call);
    if (secret() !== signedWith) throw new S3Error('AccessDenied', 'The secret of the key has changed.');
    if (bucket !== '') return;
    const owner = requireGrant(
      this.#plainCall(),
      services.dialect().listenRights ? 's3:ListenNotification' : 's3:ListAllMyBuckets',
      '*',
    );
    const asked = { action: 's3:ListenNotification', resource: s3Arn('*'), owner };
    if (ownDecision(this.#plainCall(), asked) === 'explicitDeny') throw new S3Error('AccessDenied');
  }

  /** Returns the viewer for the changes of the same bucket as this one. It is valid only for those that are known by now. */
  async viewer(first: WatchedChange): Promise<Viewer> {
    const current = await this.#find(first);
    const owner = { id: first.account, displayName: '' };
    const gone = { name: first.bucket, owner, createdMs: 0, region: '', public: false, settings: new Map() };
    const bucket = current ?? gone;
    const may = (action: string, subject: AccessSubject): boolean =>
      isPermitted(this.#plainCall(), action, [bucket], subject);
    const { caller, services } = this.#call;
    const isOwn = caller.kind === 'signed' && caller.owner.id === bucket.owner.id;
    // The right to listen shows all keys whose listing isn't denied.
    const listens = services.dialect().listenRights && (isOwn || this.#call.bucket !== '');
    // A listing shows all keys below its prefix. In a watch of all buckets, a longer prefix may be allowed instead.
    const lister = (action: string): ((key: string) => boolean) => {
      if (listens) return (key) => !isDenied(this.#plainCall(), action, { bucket, subject: { prefix: key } });
      if (may(action, { prefix: this.#prefix })) return () => true;
      return (key) => may(action, { prefix: key });
    };
    const isForbidden = this.#isListenDenied(bucket);
    if (this.#call.bucket !== '' && current !== undefined) {
      if (isForbidden || !may(this.#neededAction(), { prefix: this.#prefix }))
        throw new S3Error('AccessDenied');
    }
    const [mayList, mayListVersions] = [lister('s3:ListBucket'), lister('s3:ListBucketVersions')];
    // Whoever may set up notifications can have the origin sent anywhere.
    const origin = may('s3:PutBucketNotification', {});
    return async (change) => {
      const { key } = change;
      if (key === '') return { version: false, origin: false, userAgent: false, metadata: undefined };
      // The policy of a deleted bucket is unknown, and may have had a Deny.
      if (current === undefined && change.hadPolicy && !controlsAccess(this.#call)(gone)) return undefined;
      if (isForbidden || !mayList(key)) return undefined;
      const version = change.versionId !== undefined && mayListVersions(key);
      if (change.isUnlisted === true && !version) return undefined;
      const metadata = current && (await this.#metadata(change));
      const mayRead = change.etag === undefined ? may('s3:GetObject', { key }) : metadata !== undefined;
      return { version, origin, userAgent: origin || mayRead, metadata };
    };
  }

  /** Returns the metadata of a new object, if it is still the current one and the caller may read it. */
  async #metadata({ bucket, key, etag, versionId }: WatchedChange): Promise<ObjectMetadata | undefined> {
    if (etag === undefined) return undefined;
    const { services, signal } = this.#call;
    try {
      const head = await services.backend.headObject({
        bucket,
        key,
        signal,
        authorize: authorize(this.#plainCall(), 's3:GetObject', { key, ifMatch: undefined }),
        controlsAccess: controlsAccess(this.#call),
      });
      return head.etag === etag && head.versionId === versionId ? head.metadata : undefined;
    } catch (error) {
      // The object is gone, is not for this caller, or needs the key of its customer.
      const isRefused = error instanceof S3Error || error instanceof BackendError;
      if (isRefused && unreadable.has(error.code)) return undefined;
      throw error;
    }
  }

  async #find({ bucket: name, bucketId }: WatchedChange): Promise<Bucket | undefined> {
    const { services, signal } = this.#call;
    let found: Bucket | undefined;
    const note: Authorize = (bucket) => void (found = isSame(bucket, bucketId) ? bucket : undefined);
    try {
      await services.backend.headBucket({ bucket: name, signal, authorize: note });
    } catch (error) {
      if (!(error instanceof BackendError && error.code === 'NoSuchBucket')) throw error;
    }
    return found;
  }

  #neededAction(): string {
    return this.#call.services.dialect().listenRights ? 's3:ListenBucketNotification' : 's3:ListBucket';
  }

  /** Policies that were written for MinIO can deny a watch by MinIO's own action. */
  #isListenDenied({ name, owner }: Bucket): boolean {
    const asked = { action: 's3:ListenBucketNotification', resource: s3Arn(name), owner };
    return ownDecision(this.#plainCall(), asked) === 'explicitDeny';
  }

  /**
   * Returns the call for one decision, with its own budget of steps. It has no parameters: a watch ignores `delimiter` and
   * `max-keys`, so they must not meet the conditions of a policy.
   */
  #plainCall(): Call {
    return { ...this.#call, query: Query.empty, access: {} };
  }
}

const unreadable: ReadonlySet<string> = new Set([
  'AccessDenied',
  'InvalidRequest',
  'NoSuchBucket',
  'NoSuchKey',
]);

function isSame({ id }: Bucket, other: Uint8Array | undefined): boolean {
  return id !== undefined && other !== undefined && Buffer.compare(id, other) === 0;
}

/** Returns the time at which a presigned URL expires, or Infinity. */
function expiryOf({ caller, query }: Call): number {
  if (caller.kind !== 'signed' || !caller.presigned) return Infinity;
  if (caller.version === 2) return Number(query.get('Expires')) * 1000;
  return caller.signedAtMs + Number(query.get('X-Amz-Expires')) * 1000;
}

import {
  RemoteError,
  type BucketPlace,
  type RemoteBucket,
  type Remotes,
} from '../../backend/remotes/remote.ts';

/** Stores whose settings mean something else than in AWS. */
export type Product = 'minio' | 'seaweedfs' | 's3d' | 'other';

/** Reads the settings of a bucket in another store. All methods throw `RemoteError`. */
export class SourceBucket {
  readonly product: Product;
  readonly name: string;
  readonly #bucket: RemoteBucket;
  readonly #minioApi: RemoteBucket;

  private constructor(
    { product, name }: Pick<SourceBucket, 'product' | 'name'>,
    [bucket, minioApi]: readonly [RemoteBucket, RemoteBucket],
  ) {
    this.product = product;
    this.name = name;
    this.#bucket = bucket;
    this.#minioApi = minioApi;
  }

  /** Also checks that the bucket exists and that its versions may be listed. */
  static async open(remotes: Remotes, place: BucketPlace): Promise<SourceBucket> {
    const use = { isUrgent: true, isSource: true };
    const bucket = await remotes.bucket(place, use);
    await bucket.listVersions({ maxKeys: 1 });
    // MinIO's admin API lies where a bucket of this name would.
    const minioApi = await remotes.bucket({ ...place, bucket: 'minio' }, use);
    return new SourceBucket({ product: await productOf(bucket), name: place.bucket }, [bucket, minioApi]);
  }

  /** Returns the answer with the document of a setting, or undefined if the bucket or the store doesn't have the setting. */
  async document(subresource: string): Promise<Awaited<ReturnType<RemoteBucket['send']>> | undefined> {
    try {
      const answer = await this.#bucket.send({ method: 'GET', query: { [subresource]: '' } });
      const { text } = answer;
      // SeaweedFS answers with a listing if it doesn't know the subresource.
      return text === '' || /^(?:<\?[^>]*>\s*)?<ListBucketResult/.test(text) ? undefined : answer;
    } catch (error) {
      if (error instanceof RemoteError && [404, 405, 501].includes(error.status ?? 0)) return undefined;
      throw error;
    }
  }

  /** Returns MinIO's limit for the bucket. Other stores tell of none. */
  async quotaBytes(): Promise<number | undefined> {
    if (this.product !== 'minio') return undefined;
    const query = { bucket: this.name };
    const { text } = await this.#minioApi.send({ method: 'GET', key: 'admin/v3/get-bucket-quota', query });
    // Earlier releases name the field `quota`. Zero means no limit.
    const bytes = /"(?:size|quota)":([1-9]\d*)/.exec(text)?.[1];
    return bytes === undefined ? undefined : Math.min(Number(bytes), Number.MAX_SAFE_INTEGER);
  }
}

/**
 * A proxy often replaces the header `Server`, but leaves the header in which MinIO says why a HEAD failed. An s3d in the
 * dialect `minio` sends that too, and must count as MinIO, because its policies have that meaning.
 */
async function productOf(bucket: RemoteBucket): Promise<Product> {
  const { headers } = await bucket.send({ method: 'HEAD', key: 's3d-absent-key' }).catch((error: unknown) => {
    if (error instanceof RemoteError && !error.isTransient) return error;
    throw error;
  });
  const { server = '' } = headers;
  if (server.startsWith('MinIO') || 'x-minio-error-code' in headers) return 'minio';
  if (server === 's3d') return server;
  return server.startsWith('SeaweedFS') ? 'seaweedfs' : 'other';
}

/** The settings of a bucket, from its file `.metadata.bin`. */
import { ExtData } from '@msgpack/msgpack';
import { refusal, UnreadableError } from './errors.ts';
import { bytesOf, decodeFields, type Fields } from './message_pack.ts';

const namespace = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"';

/** For each sub-resource, the field that has its document, and what MinIO answers without one: a document or an error's code. */
const documents: Readonly<Record<string, readonly [field: string | undefined, otherwise: string]>> = {
  policy: ['PolicyConfigJSON', 'NoSuchBucketPolicy'],
  lifecycle: ['LifecycleConfigXML', 'NoSuchLifecycleConfiguration'],
  'object-lock': ['ObjectLockConfigXML', 'ObjectLockConfigurationNotFoundError'],
  encryption: ['EncryptionConfigXML', 'ServerSideEncryptionConfigurationNotFoundError'],
  tagging: ['TaggingConfigXML', 'NoSuchTagSet'],
  replication: ['ReplicationConfigXML', 'ReplicationConfigurationNotFoundError'],
  versioning: ['VersioningConfigXML', `<VersioningConfiguration ${namespace}></VersioningConfiguration>`],
  notification: [
    'NotificationConfigXML',
    `<NotificationConfiguration ${namespace}></NotificationConfiguration>`,
  ],
  cors: [undefined, 'NoSuchCORSConfiguration'],
  website: [undefined, 'NoSuchWebsiteConfiguration'],
};

export class BucketSettings {
  readonly #fields: Fields;

  /**
   * @param file undefined for a bucket without the file, which has no settings
   * @throws UnreadableError
   */
  constructor(file: Buffer | undefined) {
    const fields = file === undefined ? {} : decodeVersioned(file, 'the settings of the bucket');
    // The first releases with object lock had only this flag.
    const hasOnlyFlag = fields['LockEnabled'] === true && bytesOf(fields['ObjectLockConfigXML']).length === 0;
    const lock = {
      ObjectLockConfigXML: Buffer.from(
        '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>',
      ),
      VersioningConfigXML: Buffer.from(
        '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
      ),
    };
    this.#fields = hasOnlyFlag ? { ...fields, ...lock } : fields;
  }

  get createdMs(): number | undefined {
    const time = this.#fields['Created'];
    let ms = time instanceof Date ? time.getTime() : 0;
    // Seconds in 8 bytes, and nanoseconds in 4.
    if (time instanceof ExtData && Buffer.isBuffer(time.data) && time.data.length === 12)
      ms = Number(time.data.readBigInt64BE()) * 1000 + Math.floor(time.data.readUInt32BE(8) / 1e6);
    return ms > 0 ? ms : undefined;
  }

  /** The quota in the JSON of MinIO's admin API. */
  get quota(): string {
    return bytesOf(this.#fields['QuotaConfigJSON']).toString() || '{"quota":0}';
  }

  /**
   * Returns the answer to a GET of a sub-resource.
   * @throws RemoteError with status 404 if it isn't set, and 501 if MinIO stores no such setting
   */
  document(subresource: string): string {
    const [field, otherwise] =
      (Object.hasOwn(documents, subresource) ? documents[subresource] : undefined) ?? [];
    if (otherwise === undefined)
      throw refusal([501, 'NotImplemented'], `MinIO stores no setting '${subresource}'`);
    const text = field === undefined ? '' : bytesOf(this.#fields[field]).toString();
    // MinIO keeps the time of the last change in the rules, also after it has deleted all of them.
    if (subresource === 'lifecycle' && text.includes('<Rule>'))
      return text.replace(/<ExpiryUpdatedAt>[^<]*<\/ExpiryUpdatedAt>/, '');
    if (subresource !== 'lifecycle' && text !== '') return text;
    if (otherwise.startsWith('<')) return otherwise;
    throw refusal([404, otherwise], `the bucket has no setting '${subresource}'`);
  }
}

/** Decodes one of MinIO's files that begin with a format and a version, both 1 in 16 bits. */
export function decodeVersioned(file: Buffer, what: string): Fields {
  if (file.toString('hex', 0, 4) !== '01000100')
    throw new UnreadableError('unknown-format', `${what} are in an unknown format`);
  return decodeFields(file.subarray(4));
}

import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import { given } from '../../base/given.ts';
import { S3Error, type S3ErrorCode } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { emptyReply, xmlReply } from '../http/reply.ts';
import { readXmlBody } from '../request/xml_body.ts';
import { bucketRequest } from '../request/bucket_request.ts';
import { isMinioClient } from '../request/minio_client.ts';
import { below, isTable, refuse, type Table } from '../../base/text/declaration_problems.ts';
import { fromXml, toXml } from '../xml/aws_json.ts';
import { readDocument, type XmlDocument } from '../xml/documents.ts';
import type { XmlElement } from '../xml/read.ts';
import type {
  Applied,
  ServedSetting,
  SettingHeader,
  SettingOperation,
  SettingRequest,
  Skipped,
} from './setting.ts';

/** Default limit for the size of a configuration document. */
const defaultMaxBytes = 256 * 1024;

/** Name of an operation, and the action that the caller needs permission for. */
type NameAndAction = readonly [name: string, action: string];

/**
 * New text of a setting, or undefined to remove the setting. It can be a function that computes the text from the
 * bucket at the time of the change.
 */
type SettingText = string | undefined | ((bucket: Bucket) => string | undefined);

/** A setting that clients replace as a whole. */
interface ReplacedSetting<Body> {
  readonly name: BucketSetting;
  readonly put: NameAndAction;
  readonly header?: SettingHeader;
  /** Whether the request must have a Content-MD5 or a checksum, as in S3; default: true. */
  readonly digestRequired?: boolean;
  /** Maximum size of the document; default: 256 KiB. */
  readonly maxBytes?: number;
  /** Status of the answer; default: 200. */
  readonly status?: 200 | 204;
  /** Checks the document and converts it to the setting's text. Returns undefined to remove the setting. */
  readonly read: (body: Body, call: Call) => SettingText | Promise<SettingText>;
}

/** A setting that clients read and replace as one XML document. */
interface DocumentSetting
  extends
    ReplacedSetting<XmlElement>,
    Pick<ServedSetting, 'subresource' | 'logName' | 'controlsAccess' | 'migration' | 'export' | 'pair'> {
  readonly document: XmlDocument;
  readonly get: NameAndAction;
  /** Undefined if S3 has no operation that deletes the setting. */
  readonly delete?: NameAndAction;
  /** Returns the document's root element for the setting's text. */
  readonly write: (text: string) => string;
  /** Replaces `write` and the status of a deletion for MinIO's clients, if they expect something else than S3's. */
  readonly forMinio?: { readonly write: (text: string) => string; readonly deleteStatus: 200 };
  /** Answer if the setting is missing: an error code, or a function that returns the document's root element. */
  readonly absent: S3ErrorCode | (() => string);
  /** Returns the text that applies to a bucket without the setting, if any does. */
  readonly implied?: (bucket: Bucket) => string | undefined;
  readonly apply: AppliedDocument | Skipped;
}

/** A setting that is declared as its document, in the JSON of aws-cli. */
interface AppliedDocument extends Pick<Applied, 'key' | 'merging'>, Partial<Pick<Applied, 'show'>> {
  /** Converts the declared value to that JSON. Default: the same value. */
  readonly prepare?: (value: Table) => Table;
}

/** Declares a setting that clients read and replace as one XML document. */
export function documentSetting(of: DocumentSetting): ServedSetting & { readonly document: XmlDocument } {
  const { name, document, header, absent } = of;
  const put = putSetting({ ...of, read: (body, call) => of.read(readDocument(body, document), call) });
  const deletion = of.delete && deleteSetting(name, of.delete, of.forMinio?.deleteStatus);
  const applied = ({ key, prepare = (value) => value, show, merging }: AppliedDocument): Applied => {
    const request = (body: string): SettingRequest => ({ method: 'PUT', operation: put, body });
    // S3 removes logging and events by an empty document.
    const emptied = typeof absent === 'string' ? undefined : request(absent());
    const declared = (value: Table, place: string): SettingRequest => {
      if (header === undefined || !(header.key in value)) return request(toXml(value, { document, place }));
      const { [header.key]: text, ...rest } = value;
      if (typeof text !== 'string') refuse(below(place, header.key), 'expected text');
      return { ...declared(rest, place), headers: { [header.name]: text } };
    };
    const shown = (text: string): Table => ({
      ...fromXml(of.write(text), document),
      ...(header && given({ [header.key]: header.stored(text) })),
    });
    return {
      key,
      put: ({ [key]: value }, place) => (isTable(value) ? declared(prepare(value), place) : undefined),
      remove: deletion === undefined ? emptied : { method: 'DELETE', operation: deletion },
      show: show ?? shown,
      ...given({ merging }),
    };
  };
  const apply = 'skipped' in of.apply ? of.apply : applied(of.apply);
  return { ...of, get: getSetting(of), put, delete: deletion, apply };
}

/** Returns the operation that reads a setting. */
function getSetting(of: DocumentSetting): SettingOperation {
  const { name: setting, get, absent, implied, header } = of;
  const [name, action] = get;
  return {
    name,
    action,
    async handle(call) {
      const bucket = await call.services.backend.headBucket(bucketRequest(call, action));
      const text = bucket.settings.get(setting) ?? implied?.(bucket);
      const { write } = of.forMinio !== undefined && isMinioClient(call) ? of.forMinio : of;
      if (text !== undefined) return xmlReply(write(text), { headers: headersOf(header, text) });
      if (typeof absent === 'string') throw new S3Error(absent, '', { BucketName: call.bucket });
      return xmlReply(absent());
    },
  };
}

/** Returns the operation that replaces a setting. */
export function putSetting(replaced: ReplacedSetting<Uint8Array>): SettingOperation {
  const { name: setting, put, digestRequired = true, maxBytes = defaultMaxBytes, status = 200 } = replaced;
  const [name, action] = put;
  return {
    name,
    action,
    async handle(call) {
      // Checks the permission first, so that callers without it learn nothing about errors in the document.
      await call.services.backend.headBucket(bucketRequest(call, action));
      const body = await readXmlBody(call, { maxBytes, digestRequired });
      const text = await replaced.read(body, call);
      const stored = await change(call, { setting, action, text });
      return emptyReply(status, headersOf(replaced.header, stored));
    },
  };
}

/** Returns the operation that deletes a setting. As in S3, it also succeeds if the setting is missing. */
export function deleteSetting(
  setting: BucketSetting,
  [name, action]: NameAndAction,
  minioStatus = 204,
): SettingOperation {
  return {
    name,
    action,
    async handle(call) {
      const mustExist =
        setting === 'replication' && call.services.dialect().stricterInput && call.isOwn !== true;
      const text = ({ settings }: Bucket): undefined => {
        if (mustExist && !settings.has(setting)) throw new S3Error('ReplicationConfigurationNotFoundError');
      };
      await change(call, { setting, action, text });
      return emptyReply(isMinioClient(call) ? minioStatus : 204);
    },
  };
}

function headersOf(header: SettingHeader | undefined, text: string | undefined): Record<string, string> {
  if (header === undefined || text === undefined) return {};
  return { [header.name]: header.stored(text) ?? header.fallback };
}

/** Returns the setting's new text. */
async function change(
  call: Call,
  to: { readonly setting: BucketSetting; readonly action: string; readonly text: SettingText },
): Promise<string | undefined> {
  const { setting, action, text } = to;
  let stored: string | undefined;
  await call.services.backend.updateBucketSettings({
    ...bucketRequest(call, action),
    checksKey: call.services.dialect().kmsKeys && call.isOwn !== true,
    change(bucket) {
      stored = typeof text === 'function' ? text(bucket) : text;
      return { [setting]: stored };
    },
  });
  return stored;
}

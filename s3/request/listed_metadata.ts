/** MinIO's `metadata=true`, which adds headers and tags to a listing. */
import type { ObjectSummary } from '../../backend/backend.ts';
import { isPermitted } from '../authorization.ts';
import type { Call } from '../exchange.ts';
import { RequestHeaders } from '../http/headers.ts';
import { element, parent } from '../xml/write.ts';
import { encryptionHeaders } from './encryption.ts';
import { decodeHeaderText, rfc2047Encode } from './header_text.ts';
import { writeMetadata } from './metadata.ts';
import { writeLock } from './object_lock.ts';

const noHeaders = new RequestHeaders(new Map());

/** Returns the field of the backend's request. */
export function askedDetails({ query }: Call): { readonly withDetails?: true } {
  return query.get('metadata') === 'true' ? { withDetails: true } : {};
}

/** Returns the elements with what the caller could also read from the object itself. */
export function metadataElements(call: Call, entry: ObjectSummary & { readonly versionId?: string }): string {
  const { key, versionId, storageClass, details } = entry;
  if (details === undefined) return '';
  const { bucket, object, metadata, encryption, lock } = details;
  const may = (action: string): boolean =>
    isPermitted(call, action, [bucket, object], { key, versionId, ifMatch: undefined });
  const read = versionId === undefined ? 's3:GetObject' : 's3:GetObjectVersion';
  const tags =
    object.tags !== undefined && may(`${read}Tagging`)
      ? element('UserTags', new URLSearchParams([...object.tags]).toString())
      : '';
  const needsKey = encryption?.type === 'customer' && !call.services.dialect().listedCustomerMetadata;
  if (needsKey || !may(read)) return tags;
  const headers = encryptionHeaders(encryption, { headers: noHeaders, services: call.services });
  writeMetadata({ system: metadata.system, user: {} }, headers);
  if (storageClass !== 'STANDARD') headers['x-amz-storage-class'] = storageClass;
  if (lock?.retention !== undefined && may('s3:GetObjectRetention'))
    writeLock({ retention: lock.retention }, headers);
  if (lock?.legalHold !== undefined && may('s3:GetObjectLegalHold'))
    writeLock({ legalHold: lock.legalHold }, headers);
  const elements = [
    ...Object.entries(headers).map(([name, value]) => headerElement(name, decodeHeaderText(value))),
    ...Object.entries(metadata.user).map(([name, value]) => headerElement(`x-amz-meta-${name}`, value)),
  ];
  return parent('UserMetadata', ...elements) + tags;
}

/** Spells the name as MinIO does, because mc compares it exactly. What XML can't hold would break the whole listing. */
function headerElement(name: string, value: string): string {
  if (!/^[\w.-]+$/.test(name)) return '';
  const spelled = /^x-amz-(?:meta|server)-/.test(name)
    ? name.replace(/(?:^|-)[a-z]/g, (start) => start.toUpperCase())
    : name;
  return element(spelled, /[\u0000-\u001f\ufffe\uffff]/.test(value) ? rfc2047Encode(value) : value);
}

import { errorTable, type Refusal, type S3ErrorCode } from './errors.ts';
import type { Reply } from './http/reply.ts';
import { element, parent, xmlDeclaration } from './xml/write.ts';

/** Error details that become response headers instead of XML elements. */
const headerDetails: Readonly<Record<string, { header: string; value: (text: string) => string }>> = {
  versionId: { header: 'x-amz-version-id', value: (text) => text },
  deleteMarker: { header: 'x-amz-delete-marker', value: (text) => text },
  etag: { header: 'etag', value: (text) => (text.startsWith('"') ? text : `"${text}"`) },
  lastModified: { header: 'last-modified', value: httpTime },
};

const elementName = /^[A-Za-z][\w.-]*$/;

/** Converts milliseconds since 1970 to an HTTP date. Other text is returned unchanged. */
function httpTime(text: string): string {
  return /^\d+$/.test(text) ? new Date(Number(text)).toUTCString() : text;
}

/** Returns the text of the `<Code>` element. */
export function wireCode(code: S3ErrorCode): string {
  return errorTable[code].wireCode ?? code;
}

interface ErrorContext {
  readonly resource: string;
  readonly requestId: string;
  readonly hostId?: string;
  /** Replaces the status and the code of the error's row. */
  readonly renamed?: readonly [status: number, code: string] | undefined;
}

/** Returns the `<Error>` element. */
export function errorElement(refusal: Refusal, context: ErrorContext): string {
  const details = Object.entries(refusal.details)
    .filter(([name]) => !(name in headerDetails) && elementName.test(name))
    .map(([name, value]) => element(name, value));
  return parent(
    'Error',
    element('Code', context.renamed?.[1] ?? wireCode(refusal.code)),
    element('Message', refusal.message === '' ? errorTable[refusal.code].message : refusal.message),
    ...details,
    element('Resource', context.resource),
    element('RequestId', context.requestId),
    element('HostId', context.hostId ?? ''),
  );
}

/** Returns the complete error response. Answers to HEAD and answers with status 304 have no body. */
export function errorReply(
  refusal: Refusal,
  context: ErrorContext & { readonly head: boolean; readonly isControl?: boolean },
): Reply {
  const status = context.renamed?.[0] ?? errorTable[refusal.code].status;
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(refusal.details)) {
    const known = Object.hasOwn(headerDetails, name) ? headerDetails[name] : undefined;
    if (known !== undefined) headers[known.header] = known.value(value);
  }
  if (status === 503) headers['retry-after'] = '1';
  if (refusal.code === 'MethodNotAllowed' && 'deleteMarker' in refusal.details) headers['allow'] = 'DELETE';
  const actualSize = refusal.details['ActualObjectSize'];
  if (status === 416 && actualSize !== undefined) headers['content-range'] = `bytes */${actualSize}`;
  const region = refusal.details['Region'];
  if (region !== undefined) headers['x-amz-bucket-region'] = region;
  if (context.head || status === 304) return { status, headers };
  headers['content-type'] = 'application/xml';
  const error = errorElement(refusal, context);
  return {
    status,
    headers,
    body: xmlDeclaration + (context.isControl === true ? parent('ErrorResponse', error) : error),
  };
}

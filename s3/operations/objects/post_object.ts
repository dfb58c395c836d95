import { isUtf8 } from 'node:buffer';
import { refusePublicUse } from '../../../auth/private_use.ts';
import { isGarbled, ownText } from '../../../base/files/text_file.ts';
import { given } from '../../../base/given.ts';
import { authenticateForm, type FormFields } from '../../../auth/form.ts';
import { decodePayload } from '../../../auth/payload.ts';
import { refuseBeforeBody } from '../../access/early_refusal.ts';
import { refusedArgument, S3Error } from '../../errors.ts';
import type { Call, Caller } from '../../exchange.ts';
import { quoted } from '../../request/object_headers.ts';
import { RequestHeaders } from '../../http/headers.ts';
import { formBoundary, FormReader, type FormPart } from '../../http/multipart_form.ts';
import { encodeForListing } from '../../http/percent.ts';
import { emptyReply, type Reply, xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { formBody } from '../../request/object_body.ts';
import { isHeaderName } from '../../request/header_text.ts';
import { objectLocation } from '../../request/object_location.ts';
import { checkPostPolicy, parsePostPolicy } from '../../request/post_policy.ts';
import { checkKey } from '../../resource.ts';
import { readDocument } from '../../xml/documents.ts';
import { element, parent, xmlDeclaration } from '../../xml/write.ts';
import { storeObject } from './put_object.ts';
import { refuseUnsupportedFeatures } from '../../request/unsupported.ts';
import { fanOut, fanOutField, isFanOutPolicy, maxFanOutBytes } from './fan_out.ts';
import { meantKey } from '../../dialect/key_names.ts';
import { refuseAsMinio } from '../../dialect/refusals.ts';

/** Limit for all fields before the file, as in S3. */
const maxFieldsBytes = 20 * 1024;
const maxFields = 100;

/** Form fields that become headers of the same name. */
const headerFields: ReadonlySet<string> = new Set([
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
]);

/**
 * Uploads an object from an HTML form in a browser.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/RESTObjectPOST.html
 */
export const postObject: Operation = {
  name: 'PostObject',
  async handle(call) {
    const boundary = formBoundary(call.headers.get('content-type'));
    if (boundary === undefined) {
      throw new S3Error(
        'PreconditionFailed',
        'Bucket POST must be of the enclosure-type multipart/form-data',
      );
    }
    if (call.caller.kind === 'signed') {
      throw new S3Error('InvalidArgument', 'A form is signed by its fields, not by its request.');
    }
    // Each chunk would be parsed by itself, and a stranger could make them tiny. No browser sends a form like this.
    if (call.payload.kind === 'chunked') {
      throw new S3Error('InvalidRequest', 'A form must not be sent with aws-chunked encoding.');
    }
    const form = new FormReader(decodePayload(call.body, call.payload).stream, boundary);
    try {
      return await upload(call, await readFields(form, call));
    } finally {
      await form.close();
    }
  },
};

interface Form {
  readonly fields: FormFields;
  readonly file: FormPart;
}

/** Reads the fields before the file. S3 ignores the fields after it. */
async function readFields(form: FormReader, { services }: Call): Promise<Form> {
  const fields = new Map<string, string>();
  let sizeBytes = 0;
  for (;;) {
    const part = await form.next();
    if (part === undefined) {
      throw refusedArgument('file', 'POST requires exactly one file upload per request.');
    }
    const name = part.name.toLowerCase();
    if (name === 'file') return { fields, file: part };
    if (name === '' && services.dialect().formErrors) throw new S3Error('MalformedPOSTRequest');
    if (name.startsWith('x-minio-') && !(name === fanOutField && services.dialect().fanOut))
      throw new S3Error('NotImplemented', `This store doesn't support MinIO's field ${name}.`);
    const pieces: Uint8Array[] = [];
    sizeBytes += name.length;
    for await (const piece of part.body) {
      sizeBytes += piece.length;
      if (sizeBytes > maxFieldsBytes) throw tooManyFields();
      pieces.push(Buffer.from(piece));
    }
    if (fields.size >= maxFields) throw tooManyFields();
    if (fields.has(name)) throw refusedArgument(name, `POST requires exactly one field '${name}'.`);
    const value = Buffer.concat(pieces);
    if (!isUtf8(value) && !name.startsWith('x-ignore-'))
      throw refusedArgument(name, 'This field is not UTF-8.');
    fields.set(name, ownText(value));
  }
}

function tooManyFields(): S3Error {
  return new S3Error(
    'MaxPostPreDataLengthExceeded',
    `Your POST request can have at most ${maxFields} fields and ${maxFieldsBytes} bytes before the upload file.`,
  );
}

async function upload(call: Call, form: Form): Promise<Reply> {
  const { file } = form;
  const fields = withFilename(form);
  const key = fields.get('key');
  if (key === undefined || key === '') {
    throw refusedArgument(
      'key',
      "Bucket POST must contain a field named 'key'. If it is specified, please check the order of the fields.",
    );
  }
  checkKey(key);
  const { credentials, region, anyRegion = false, clock } = call.services;
  const olderSignatures = call.services.olderSignatures() !== 'off';
  const signed = await authenticateForm(form.fields, { credentials, region, anyRegion, olderSignatures });
  let range = { minBytes: 0, maxBytes: Infinity };
  let caller: Caller = { kind: 'anonymous' };
  let isListSigned = true;
  if (signed === undefined && call.services.dialect().anonymousCallers) throw new S3Error('AccessDenied');
  if (signed === undefined) await refuseBeforeBody({ ...call, operation: 'PutObject' });
  if (signed !== undefined) {
    refusePublicUse(signed.credential, call.isPrivate);
    const policy = parsePostPolicy(signed.policy);
    const checked = new Map([...fields, ['bucket', call.bucket]]);
    isListSigned = !isFanOutPolicy(policy);
    if (!isListSigned) checked.delete(fanOutField);
    checkPostPolicy(policy, checked, { nowMs: clock(), dialect: call.services.dialect() });
    const { minBytes, maxBytes } = policy;
    range = { minBytes, maxBytes };
    const { credential, signedAtMs, version } = signed;
    const owner = { id: credential.accountId, displayName: credential.displayName };
    caller = {
      kind: 'signed',
      credential,
      owner,
      presigned: false,
      authType: 'POST',
      signedAtMs,
      ...given({ version }),
    };
  }
  call.access.form = { key, caller };
  call.takeSlot(caller);
  const list = form.fields.get(fanOutField);
  await call.reserveMemory(
    list === undefined ? 'upload' : 'copy',
    Number(call.headers.get('content-length') ?? Infinity),
  );
  const posted: Call = { ...call, key, caller, headers: objectHeaders(call.headers, fields) };
  refuseUnsupportedFeatures(posted);
  refuseAsMinio(posted);
  if (list !== undefined) {
    const maxBytes = Math.min(range.maxBytes, maxFanOutBytes);
    const body = formBody(posted, { stream: file.body, ...range, maxBytes });
    return fanOut(posted, { list, isListSigned, body });
  }
  const named = { ...posted, key: await meantKey(posted, { key, creates: true }) };
  call.access.form = { key: named.key, caller };
  const stored = await storeObject(named, () => formBody(named, { stream: file.body, ...range }));
  return answer(named, fields, stored);
}

/** Replaces `${filename}` in every field with the file's name, without the directories that some clients send. */
function withFilename({ fields, file }: Form): FormFields {
  const filename = (file.filename ?? '').replace(/^.*[/\\]/s, '');
  // Different names would become one key.
  if (isGarbled(filename) && fields.values().some((value) => value.includes('${filename}')))
    throw refusedArgument('file', 'The name of the file is not UTF-8.');
  return new Map([...fields].map(([name, value]) => [name, value.replaceAll('${filename}', () => filename)]));
}

/** Returns the headers that a PutObject of the same object would have. */
function objectHeaders(request: RequestHeaders, fields: FormFields): RequestHeaders {
  const headers = new Map<string, readonly string[]>();
  for (const [name, values] of request.map) {
    if (!/^(?:content-|x-amz-|if-|expect$|transfer-encoding$|expires$|cache-control$)/.test(name)) {
      headers.set(name, values);
    }
  }
  for (const [name, value] of fields) {
    const amz =
      name.startsWith('x-amz-') &&
      !/^x-amz-(?:algorithm|credential|date|signature|security-token)$/.test(name);
    if (!amz && !headerFields.has(name)) continue;
    if (!isHeaderName(name))
      throw refusedArgument(name, 'The name of this field must be the name of a header.');
    if (/[\u0000-\u0008\u000a-\u001f\u007f]/.test(value)) {
      throw refusedArgument(name, 'Header values must not contain control characters.');
    }
    // Header values have one character per byte.
    headers.set(name, [Buffer.from(value, 'utf8').toString('latin1')]);
  }
  const acl = fields.get('acl');
  if (acl !== undefined) headers.set('x-amz-acl', [acl]);
  const tagging = fields.get('tagging');
  if (tagging !== undefined) headers.set('x-amz-tagging', [taggingHeader(tagging)]);
  return new RequestHeaders(headers);
}

/**
 * Converts the form's tags from XML to the format of the `x-amz-tagging` header, a query string.
 * @throws S3Error MalformedXML
 */
function taggingHeader(xml: string): string {
  const sets = readDocument(Buffer.from(xml, 'utf8'), 'Tagging').all('TagSet');
  const tags = sets.flatMap((set) => set.all('Tag'));
  return tags
    .map(
      (tag) =>
        `${encodeURIComponent(tag.requiredText('Key'))}=${encodeURIComponent(tag.text('Value') ?? '')}`,
    )
    .join('&');
}

function answer(
  call: Call,
  fields: FormFields,
  stored: { readonly etag: string; readonly headers: Record<string, string> },
): Reply {
  const location = objectLocation(call);
  const headers = { ...stored.headers, location };
  const redirect = redirection(fields.get('success_action_redirect') ?? fields.get('redirect'));
  if (redirect !== undefined) {
    const etag = encodeURIComponent(quoted(stored.etag));
    const query = `bucket=${encodeURIComponent(call.bucket)}&key=${encodeForListing(call.key)}&etag=${etag}`;
    const separator = redirect.includes('?') ? '&' : '?';
    return emptyReply(303, { ...headers, location: `${redirect}${separator}${query}` });
  }
  const status = fields.get('success_action_status');
  if (status !== '201') return emptyReply(status === '200' ? 200 : 204, headers);
  const document = parent(
    'PostResponse',
    element('Location', location),
    element('Bucket', call.bucket),
    element('Key', call.key),
    element('ETag', quoted(stored.etag)),
  );
  return { ...xmlReply('', { status: 201, headers }), body: xmlDeclaration + document };
}

/**
 * Returns the URL for the redirect exactly as it is in the form, because clients compare the two. As in S3, any text
 * that isn't an http or https URL is ignored.
 */
function redirection(text: string | undefined): string | undefined {
  if (text === undefined || !/^https?:\/\/[\x21-\x7e]+$/i.test(text) || text.includes('#')) return undefined;
  return URL.canParse(text) ? text : undefined;
}

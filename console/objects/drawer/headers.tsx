import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { hasCode, isDenial, textOf } from '../../api/http.ts';
import { headersOf, type Head } from '../../api/object.ts';
import { s3Xml, type ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { TagFields, type Pair } from '../../ui/tag_fields.tsx';
import { copyObject } from '../../transfer/copy.ts';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { Facts } from '../../ui/parts.tsx';
import { decodeHeader, encodeHeader, metadataPrefix } from './header_text.ts';
import { EditButton, type DrawerProps } from './section.tsx';
import { protectOldVersion, readVersioning } from '../../api/versions.ts';

const editable = [
  'Content-Type',
  'Cache-Control',
  'Content-Disposition',
  'Content-Encoding',
  'Content-Language',
  'Expires',
];
const changedMeanwhile = 'The object has changed since you opened it, so nothing was saved. Open it again.';

type HeaderProps = DrawerProps & { readonly head: Head };

/** Shows the headers and the user metadata. Only those of the current version can be edited. */
export function Headers(props: HeaderProps): VNode {
  const { head, object, show } = props;
  const rows = [
    ...editable
      .slice(1)
      .map((name): Pair => [name, textIn(head, name)])
      .filter(([, text]) => text !== ''),
    ...metadataOf(head),
  ];
  return (
    <section class="part" aria-label="Headers and metadata">
      <div class="bar">
        <h2 class="grow">Headers and metadata</h2>
        {object.versionId === undefined && (
          <EditButton subject="headers and metadata" onClick={() => show(<HeaderDialog {...props} />)} />
        )}
      </div>
      {rows.length === 0 ? <p class="quiet">None</p> : <Facts rows={rows} />}
    </section>
  );
}

function textIn(head: Head, name: string): string {
  return decodeHeader(name, head[name.toLowerCase()] ?? '');
}

function metadataOf(head: Head): Pair[] {
  return Object.keys(head)
    .filter((name) => name.startsWith(metadataPrefix))
    .map((name) => [name.slice(metadataPrefix.length), textIn(head, name)]);
}

function HeaderDialog({ session, object, head, show, onChanged }: HeaderProps): VNode {
  const [pairs, setPairs] = useState(metadataOf(head));
  const save = async (field: (name: string) => string): Promise<void> => {
    const headers: Record<string, string> = {};
    for (const name of editable) {
      if (field(name) !== '') headers[name.toLowerCase()] = encodeHeader(name, field(name));
    }
    for (const [shortName, text] of pairs) {
      const name = metadataPrefix + shortName.toLowerCase();
      if (!/^[\w!#$%&'*+.^`|~-]+$/.test(shortName))
        throw new Error(`'${shortName}' can't be the name of a header. Use letters, digits and hyphens.`);
      if (name in headers) throw new Error(`'${shortName}' is there twice.`);
      headers[name] = encodeHeader(name, text);
    }
    await replaceHeaders(session, { object, head, headers });
    show(undefined);
    onChanged();
  };
  return (
    <Dialog title="Edit headers and metadata" onClose={() => show(undefined)}>
      <Form verb="Save" onSubmit={save}>
        <div class="header-fields">
          {editable.map((name, at) => (
            <label>
              {name}
              <input
                name={name}
                defaultValue={textIn(head, name)}
                autofocus={at === 0}
                autocapitalize="off"
              />
            </label>
          ))}
        </div>
        <TagFields pairs={pairs} onInput={setPairs} noun="metadata entry" />
        <small>
          The object is copied onto itself, which takes a while if it is large. It gets a new date, and a new
          version if the bucket keeps them.
        </small>
      </Form>
    </Dialog>
  );
}

/** Copies an object onto itself with other headers, unless it has changed since `head` was read. */
async function replaceHeaders(
  session: Session,
  { object, head, headers }: { readonly object: ObjectName; readonly head: Head; readonly headers: Head },
): Promise<void> {
  if ('x-amz-missing-meta' in head) {
    throw new Error("The object has metadata whose names can't be sent in headers, so a copy would lose it.");
  }
  const reading = { bucket: object.bucket, signal: session.ended };
  await protectOldVersion(session, {
    ...object,
    ...reading,
    versioning: await readVersioning(session, reading),
  });
  const grants = await grantsOf(session, object);
  // The conditions below miss a newer upload with the same content.
  const now = await headersOf(session, { ...object, signal: session.ended });
  if (['etag', 'last-modified', 'x-amz-version-id'].some((name) => now[name] !== head[name]))
    throw new Error(changedMeanwhile);
  const isRetained = Date.parse(now['x-amz-object-lock-retain-until-date'] ?? '') > Date.now();
  const lock = Object.entries(now).filter(
    ([name, value]) =>
      name.startsWith('x-amz-object-lock-') && (name.endsWith('legal-hold') ? value === 'ON' : isRetained),
  );
  const etag = head['etag'] ?? '';
  try {
    await copyObject(session, {
      from: object,
      to: object,
      headers: {
        ...headers,
        ...grants,
        ...Object.fromEntries(lock),
        'x-amz-metadata-directive': 'REPLACE',
        'x-amz-copy-source-if-match': etag,
        'if-match': etag,
      },
    });
  } catch (error) {
    throw hasCode(error, 'PreconditionFailed') ? new Error(changedMeanwhile, { cause: error }) : error;
  }
}

/** Returns the headers that give a copy the object's ACL. A copy is otherwise private. */
async function grantsOf(session: Session, object: ObjectName): Promise<Head> {
  const xml = await s3Xml(session, { ...object, query: { acl: '' } }).catch((error: unknown) => {
    // Somebody who may not read the ACL can't keep it, as with an upload.
    if (isDenial(error)) return undefined;
    throw error;
  });
  const grants = [...(xml?.querySelectorAll('Grant') ?? [])];
  if (xml === undefined || grants.every((grant) => textOf(grant, 'ID') === textOf(xml, 'Owner ID')))
    return {};
  const headers: Record<string, string> = {};
  for (const grant of grants) {
    const name = `x-amz-grant-${textOf(grant, 'Permission').toLowerCase().replace('_', '-')}`;
    const grantee =
      textOf(grant, 'URI') === '' ? `id="${textOf(grant, 'ID')}"` : `uri="${textOf(grant, 'URI')}"`;
    headers[name] = name in headers ? `${headers[name]}, ${grantee}` : grantee;
  }
  return headers;
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { lazy } from '../../ui/lazy.tsx';
import { When } from '../../ui/loaded.tsx';
import { Empty } from '../../ui/parts.tsx';

const maxTextBytes = 64 * 1024;
const maxImageBytes = 32 * 1024 ** 2;

const CsvPreview = lazy(() => import('./preview_csv.tsx').then(({ CsvPreview }) => CsvPreview));

interface PreviewProps {
  readonly session: Session;
  readonly object: ObjectName;
  readonly contentType: string;
  readonly sizeBytes: number;
}

/** Shows content only where it can't act as a page: SVG as an image, HTML as its source text, PDF in the browser's viewer. */
export function Preview(props: PreviewProps): VNode {
  const [hasFailed, setFailed] = useState(false);
  const [type = '', kind] = /^(image|audio|video)\/[\w.+-]+/.exec(props.contentType.toLowerCase()) ?? [];
  if (kind === undefined) {
    const isPdf = isOfType(props, { type: 'application/pdf', extension: '.pdf' });
    return isPdf ? <PdfPreview {...props} /> : <TextPreview {...props} />;
  }
  if (hasFailed || (kind === 'image' && props.sizeBytes > maxImageBytes)) return <NoPreview />;
  const media = {
    class: 'preview',
    src: props.session.link('content', { ...contentQuery(props.object), type }),
    onError: () => setFailed(true),
  };
  if (kind === 'image') return <img {...media} alt="Preview" draggable={false} />;
  return kind === 'video' ? (
    <video {...media} controls preload="metadata" />
  ) : (
    <audio {...media} controls preload="metadata" />
  );
}

/** Shows the start of the object, as a table or as text. */
function TextPreview(props: PreviewProps): VNode {
  const { session, object, sizeBytes } = props;
  const start = useLoaded(
    async (signal) => {
      const url = session.link('content', { ...contentQuery(object), type: 'text/plain' });
      const headers = { range: `bytes=0-${maxTextBytes - 1}` };
      const answer = await session.send(url, { headers, signal, isBinary: true });
      return new Uint8Array(answer.response as ArrayBuffer).subarray(0, maxTextBytes);
    },
    [object.key, object.versionId],
  );
  const isCut = sizeBytes > maxTextBytes;
  const isTsv = isOfType(props, { type: 'text/tab-separated-values', extension: '.tsv' });
  const isTable = isTsv || isOfType(props, { type: 'text/csv', extension: '.csv' });
  return (
    <When loaded={start} needs="s3:GetObject">
      {(bytes) => {
        const text = <Text bytes={bytes} isCut={isCut} />;
        return isTable ? <CsvPreview bytes={bytes} isCut={isCut} isTsv={isTsv} fallback={text} /> : text;
      }}
    </When>
  );
}

function Text({ bytes, isCut }: { readonly bytes: Uint8Array; readonly isCut: boolean }): VNode {
  if (bytes.includes(0)) return <NoPreview />;
  return (
    <>
      <pre class="preview" tabIndex={0}>
        {new TextDecoder().decode(bytes, { stream: isCut })}
      </pre>
      {isCut && <small>Only the first {readableBytes(maxTextBytes)} are shown.</small>}
    </>
  );
}

function PdfPreview({ session, object }: PreviewProps): VNode {
  const query = contentQuery(object);
  if (navigator.pdfViewerEnabled)
    return (
      <iframe
        class="preview"
        title="Preview"
        src={session.link('content', { ...query, type: 'application/pdf' })}
      />
    );
  return (
    <div class="preview">
      <Empty icon="file" title="No preview" hint="This browser can't show a PDF inside a page.">
        <a class="button" href={session.link('content', query)} download>
          Download the PDF
        </a>
      </Empty>
    </div>
  );
}

/** Many clients store files without their type, so the name counts too. */
function isOfType(
  { object, contentType }: PreviewProps,
  kind: Record<'type' | 'extension', string>,
): boolean {
  return contentType.toLowerCase().startsWith(kind.type) || object.key.toLowerCase().endsWith(kind.extension);
}

function contentQuery({ bucket, key, versionId }: ObjectName): Record<string, string> {
  return { bucket, key, ...(versionId !== undefined && { version_id: versionId }) };
}

function NoPreview(): VNode {
  return (
    <div class="preview">
      <Empty icon="file" title="No preview" hint="Download the object to open it." />
    </div>
  );
}

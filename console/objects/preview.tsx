import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { readableBytes } from '../../base/byte_sizes.ts';
import type { ObjectName } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Alert, Empty } from '../ui/parts.tsx';

const maxTextBytes = 64 * 1024;
const maxImageBytes = 32 * 1024 ** 2;

interface PreviewProps {
  readonly session: Session;
  readonly object: ObjectName;
  readonly contentType: string;
  readonly sizeBytes: number;
}

/** Shows content only in elements that run no scripts: SVG as an image, and HTML as its source text. */
export function Preview(props: PreviewProps): VNode {
  const [hasFailed, setFailed] = useState(false);
  const [type = '', kind] = /^(image|audio|video)\/[\w.+-]+/.exec(props.contentType.toLowerCase()) ?? [];
  if (kind === undefined) return <TextPreview {...props} />;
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

function TextPreview({ session, object, contentType, sizeBytes }: PreviewProps): VNode {
  const { value, error } = useLoaded(async () => {
    const url = session.link('content', { ...contentQuery(object), type: 'text/plain' });
    const answer = await session.send(url, { headers: { range: `bytes=0-${maxTextBytes - 1}` } });
    return answer.responseText.slice(0, maxTextBytes);
  }, [object.key, object.versionId]);
  if (value === undefined) return <Alert message={error} />;
  if (value.includes('\0') || contentType === 'application/pdf') return <NoPreview />;
  return (
    <>
      <pre class="preview" tabIndex={0}>
        {value}
      </pre>
      {sizeBytes > maxTextBytes && <small>Only the first {readableBytes(maxTextBytes)} are shown.</small>}
    </>
  );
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

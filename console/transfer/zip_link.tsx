import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ZipSummary } from '../../admin/console/zip_api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { messageOf } from '../api/http.ts';
import type { Entry, Folder } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { Dialog } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useAction } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { Alert } from '../ui/parts.tsx';

/** Longest link. Common proxies refuse a request line of more than 8 KiB. */
const maxLinkLength = 8000;

/** Downloads entries of a folder as one zip; without entries, the whole folder. */
export function ZipLink(props: {
  readonly session: Session;
  readonly folder: Folder;
  readonly entries: readonly Entry[];
}): VNode {
  const { session, folder, entries } = props;
  const checking = useAction();
  const [started, setStarted] = useState('');
  const [refusal, setRefusal] = useState<string>();
  const names = entries.map(({ key, object }): [string, string] => [
    object === undefined ? 'folder' : 'object',
    key.slice(folder.prefix.length),
  ]);
  const href = `${session.link('zip', { bucket: folder.bucket, prefix: folder.prefix })}&${new URLSearchParams(names).toString()}`;
  // The browser would report a refused download without its reason, so the page asks first.
  const download = async (): Promise<void> => {
    if (href.length > maxLinkLength)
      throw new Error(
        'Too many items are selected for one zip. Select fewer, or download their whole folder.',
      );
    const { objects, size_bytes } = await session.json<ZipSummary>(`${href}&check=true`);
    Object.assign(document.createElement('a'), { href, download: '' }).click();
    setStarted(`The download of ${counted(objects, 'object')} (${readableBytes(size_bytes)}) has begun.`);
  };
  return (
    <>
      <a
        class="button"
        href={href}
        download
        aria-disabled={checking.isBusy}
        onClick={(event) => {
          event.preventDefault();
          if (!checking.isBusy)
            checking.run(() => download().catch((error: unknown) => setRefusal(messageOf(error))));
        }}
      >
        <Icon name="download" />
        Download zip
      </a>
      <span class="unseen" role="status">
        {started}
      </span>
      {refusal !== undefined && (
        <Dialog title="The zip can't be made" onClose={() => setRefusal(undefined)}>
          <Alert message={refusal} />
        </Dialog>
      )}
    </>
  );
}

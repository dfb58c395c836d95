import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../ui/format.ts';
import { useAction, useEvent } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { Alert, Name } from '../ui/parts.tsx';
import { isActive, type Upload, type UploadQueue } from './queue.ts';
import { chooseFiles } from './sources.ts';

const maxRows = 20;
const labels: Readonly<Record<Upload['state'], string>> = {
  queued: 'Waiting',
  sending: 'Uploading',
  paused: 'Paused',
  needsFile: 'Choose or drop the file again to continue',
  exists: 'An object with this name exists',
  denied: 'You may not upload this here. Ask an administrator for the right (s3:PutObject).',
  failed: 'Failed',
};

/** Shows the progress of all uploads below every section. */
export function UploadPanel({ queue }: { readonly queue: UploadQueue }): VNode | null {
  useEvent(queue);
  const [isOpen, setOpen] = useState(true);
  const { finished, warning } = queue;
  const uploads = [...queue.uploads].sort(
    (a, b) => Number(b.state === 'sending') - Number(a.state === 'sending'),
  );
  if (uploads.length === 0 && finished.count === 0 && warning === undefined) return null;
  const totalBytes = uploads.reduce((sum, { record }) => sum + record.sizeBytes, finished.sizeBytes);
  const sentBytes = uploads.reduce(
    (sum, { transfer }) => sum + (transfer?.sentBytes ?? 0),
    finished.sizeBytes,
  );
  return (
    <section class="uploads" aria-label="Uploads">
      <header class="bar">
        <div class="grow">
          <h2 aria-live="polite">
            {finished.count} of {counted(finished.count + uploads.length, 'file')} uploaded
          </h2>
          <small>
            {readableBytes(sentBytes)} of {readableBytes(totalBytes)}
          </small>
        </div>
        {uploads.length > 1 && <BulkActions queue={queue} uploads={uploads} />}
        {uploads.length === 0 ? (
          <IconButton icon="close" label="Dismiss" onClick={() => queue.clearFinished()} />
        ) : (
          <IconButton
            icon={isOpen ? 'down' : 'up'}
            label={isOpen ? 'Collapse' : 'Expand'}
            onClick={() => setOpen(!isOpen)}
          />
        )}
      </header>
      <Alert message={warning} />
      <ul hidden={!isOpen}>
        {uploads.slice(0, maxRows).map((upload) => (
          <Row key={upload.record.id} queue={queue} upload={upload} />
        ))}
        {uploads.length > maxRows && <li class="quiet">and {uploads.length - maxRows} more</li>}
      </ul>
    </section>
  );
}

function BulkActions({
  queue,
  uploads,
}: {
  readonly queue: UploadQueue;
  readonly uploads: readonly Upload[];
}): VNode {
  const stopped = uploads.filter(({ state }) => state === 'paused' || state === 'failed');
  const existing = uploads.filter(({ state }) => state === 'exists');
  return (
    <>
      {existing.length > 1 && (
        <button onClick={() => void queue.resume(existing)}>Replace {existing.length}</button>
      )}
      {uploads.some(isActive) && (
        <IconButton icon="pause" label="Pause all" onClick={() => void queue.pause(uploads)} />
      )}
      {stopped.length > 0 && (
        <IconButton icon="play" label="Resume all" onClick={() => void queue.resume(stopped)} />
      )}
      <button onClick={() => void queue.cancel(uploads)}>Cancel all</button>
    </>
  );
}

function Row({ queue, upload }: { readonly queue: UploadQueue; readonly upload: Upload }): VNode {
  const { record, state, transfer } = upload;
  const action = useAction();
  const error = upload.error ?? action.error;
  const resume = (): void => action.run(() => queue.resume([upload]));
  const allow = async (): Promise<void> => {
    await record.root?.requestPermission();
    await queue.reopenFiles();
    if (upload.state === 'needsFile')
      throw new Error('The file was changed or cannot be opened. Choose it again.');
  };
  return (
    <li class="bar">
      <div class="grow">
        <p class="clip">
          <Name text={`${record.bucket}/${record.key}`} />
        </p>
        <progress aria-label="Progress" max={record.sizeBytes || 1} value={transfer?.sentBytes ?? 0} />
        <small class={error !== undefined || state === 'exists' || state === 'denied' ? 'warn' : ''}>
          {readableBytes(record.sizeBytes)} · <Name text={error ?? labels[state]} />
        </small>
      </div>
      {state === 'needsFile' ? (
        <>
          {record.root !== undefined && <button onClick={() => action.run(allow)}>Allow access</button>}
          <button onClick={() => action.run(() => chooseAgain(queue, upload))}>Choose file</button>
        </>
      ) : state === 'exists' ? (
        <button onClick={resume}>Replace</button>
      ) : isActive(upload) ? (
        <IconButton icon="pause" label="Pause" onClick={() => void queue.pause([upload])} />
      ) : (
        state !== 'denied' && <IconButton icon="play" label="Resume" onClick={resume} />
      )}
      <IconButton icon="close" label="Cancel" onClick={() => void queue.cancel([upload])} />
    </li>
  );
}

async function chooseAgain(queue: UploadQueue, { record: { bucket, key } }: Upload): Promise<void> {
  const [source] = await chooseFiles('file');
  if (source === undefined) return;
  const prefix = key.slice(0, key.lastIndexOf('/') + 1);
  if (prefix + source.path !== key) throw new Error(`Choose the file named ${key.slice(prefix.length)}.`);
  await queue.add({ bucket, prefix }, [source]);
}

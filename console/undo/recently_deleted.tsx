import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { DescribedKeptVersion, DescribedWindow } from '../../admin/undo/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { Input } from '../bucket_settings/inputs.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Empty, Heading, Name, Table } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { JobNotice, MomentDialog, UndoDialog, urlOf } from './undo_dialog.tsx';

interface Status {
  readonly enabled: boolean;
  readonly buckets: readonly DescribedWindow[];
  readonly truncated: boolean;
}

const rowsPerPage = 100;
const refreshMs = 3000;

/** Shows what the undo windows keep: of all buckets, or of the one that the address names. */
export function RecentlyDeleted({ session, route }: PageProps): VNode {
  const [bucket, id] = [route.parameters.get('bucket'), route.parameters.get('id')];
  const loaded = useJson<Status>(
    session,
    bucket === null ? '/undo' : `/undo?bucket=${encodeURIComponent(bucket)}`,
    bucket === null ? undefined : refreshMs,
  );
  return (
    <>
      <Heading
        title={bucket === null ? 'Recently deleted' : `Recently deleted in ${bucket}`}
        hint="What was deleted or overwritten, and can still come back."
      >
        <a class="button" href={hrefOf('buckets')}>
          Show the buckets
        </a>
      </Heading>
      <When loaded={loaded}>
        {(status) => {
          if (!status.enabled) {
            const hint =
              "This store is from an earlier release. The command 's3d admin undo enable' turns undo on.";
            return <Empty icon="bucket" title="Nothing is kept" hint={hint} />;
          }
          const window = status.buckets.findLast((one) => (id ?? one.id) === one.id);
          if (bucket === null || window === undefined) return <Windows {...status} />;
          return <Kept key={window.id} session={session} window={window} onChange={loaded.reload} />;
        }}
      </When>
    </>
  );
}

function Windows({ buckets, truncated }: Status): VNode {
  return (
    <>
      {truncated && <p class="notice warn">There are more buckets than this list can show.</p>}
      <Table
        title="Buckets"
        columns={['Bucket', 'Kept', 'Window', 'Can go back to']}
        rows={buckets.map((one) => [
          <a href={hrefOf('buckets/deleted', { bucket: one.bucket, id: one.id })}>
            <Name text={one.deleted === null ? one.bucket : `${one.bucket} (deleted)`} />
          </a>,
          keptText(one),
          one.back_to === null ? 'Off' : readableSeconds(one.window_s),
          readableTime(one.back_to ?? ''),
        ])}
      />
    </>
  );
}

function keptText({ estimated, kept_versions: versions, kept_bytes: bytes }: DescribedWindow): string {
  return `${estimated ? 'about ' : ''}${counted(versions, 'object')}, ${readableBytes(bytes)}`;
}

function Kept(props: {
  readonly session: Session;
  readonly window: DescribedWindow;
  readonly onChange: () => void;
}): VNode {
  const { session, window } = props;
  const { bucket, id, deleted, back_to: backTo, job } = window;
  const [prefix, setPrefix] = useState('');
  const [after, setAfter] = useState<string>();
  const [dialog, show] = useState<VNode>();
  const query = new URLSearchParams({ id, prefix, limit: String(rowsPerPage), ...(after && { after }) });
  const page = useJson<{ versions: DescribedKeptVersion[]; next: string | null }>(
    session,
    `${urlOf(bucket)}/kept?${query.toString()}`,
  );
  if (backTo === null)
    return (
      <Empty
        icon="bucket"
        title="This bucket keeps nothing"
        hint="'s3d admin undo window' gives it a window."
      />
    );
  const onClose = (): void => {
    show(undefined);
    props.onChange();
  };
  const restore = ({ key, ended }: DescribedKeptVersion): void => {
    const order = { prefix: key, exact: true, to: new Date(Date.parse(ended) - 1).toISOString() };
    show(<UndoDialog key={ended} {...{ session, bucket, order, onClose }} />);
  };
  const chooseMoment = (): void =>
    show(
      <MomentDialog
        {...{ prefix, onClose }}
        onChosen={(order) => show(<UndoDialog {...{ session, bucket, order, onClose }} />)}
      />,
    );
  return (
    <>
      <p class="notice quiet">
        {deleted !== null && `The bucket itself was deleted on ${readableTime(deleted)}. `}
        It keeps {keptText(window)} for {readableSeconds(window.window_s)}, and can go back to{' '}
        {readableTime(backTo)}.
      </p>
      {job !== null && <JobNotice job={job} />}
      <div class="bar kept-filter">
        <Input
          label="Names that begin with"
          value={prefix}
          onInput={(text) => {
            setPrefix(text);
            setAfter(undefined);
          }}
        />
        <button class="primary" onClick={chooseMoment}>
          Go back to a moment
        </button>
      </div>
      <When loaded={page}>
        {({ versions, next }) => (
          <Table
            title="Kept objects"
            columns={['Name', 'Size', 'What happened', '']}
            rows={versions.map((one) => [
              <span class="kept-name">
                <Name text={one.key} />
              </span>,
              readableBytes(one.size),
              `${one.overwritten ? 'Overwritten' : 'Deleted'} on ${new Date(one.ended).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' })}`,
              <button onClick={() => restore(one)}>Bring back</button>,
            ])}
          >
            {after !== undefined && <button onClick={() => setAfter(undefined)}>First page</button>}
            {next !== null && <button onClick={() => setAfter(next)}>Next page</button>}
          </Table>
        )}
      </When>
      {dialog}
    </>
  );
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ObjectLayout, PartLayout } from '../../../admin/maintenance/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { counted } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { When } from '../../ui/loaded.tsx';
import { Badge, Facts, Name, Table, type Tone } from '../../ui/parts.tsx';

const places: Readonly<Record<PartLayout['storage'], string>> = {
  shards: 'in shards',
  inline: 'in the metadata database',
  file: 'in a file',
  remote: 'in a remote',
};

/** Shows administrators where the parts of an object are stored. It reads them only on request. */
export function InspectDialog(props: {
  readonly session: Session;
  readonly object: ObjectName;
  readonly onClose: () => void;
}): VNode {
  const { bucket, key, versionId } = props.object;
  const [fromPart, setFromPart] = useState(1);
  const [isQuick, setQuick] = useState(true);
  const layout = useLoaded(
    (signal) => {
      const query = new URLSearchParams({ key, from_part: String(fromPart), quick: String(isQuick) });
      if (versionId !== undefined) query.set('version_id', versionId);
      return props.session.json<ObjectLayout>(`/buckets/${bucket}/inspect?${query.toString()}`, { signal });
    },
    [fromPart, isQuick],
  );
  const next = layout.value?.next_part ?? 1;
  return (
    <Dialog class="large" title="Where it is stored" onClose={props.onClose}>
      <div class="bar">
        <button onClick={() => (isQuick ? setQuick(false) : layout.reload())}>
          Read and check for damage
        </button>
        {(next > 1 || fromPart > 1) && (
          <button onClick={() => setFromPart(next)}>{next > 1 ? 'Next parts' : 'First parts'}</button>
        )}
      </div>
      <When loaded={layout}>
        {({ parts, part_count }) =>
          parts.length === 0 ? (
            <p class="quiet">The object has no stored content.</p>
          ) : (
            parts.map((part) => <Part part={part} count={part_count} />)
          )
        }
      </When>
    </Dialog>
  );
}

function Part({ part, count }: { readonly part: PartLayout; readonly count: number }): VNode {
  const { shards, may_lose, remote } = part;
  const marks = [part.encrypted && 'encrypted', part.compressed && 'compressed'].filter(
    (mark) => mark !== false,
  );
  const title = `Part ${part.number} of ${count}`;
  return (
    <>
      <div class="bar">
        <p class="grow">
          {title}: {[`${readableBytes(part.size)} ${places[part.storage]}`, ...marks].join(', ')}.
          {may_lose !== undefined &&
            may_lose >= 0 &&
            ` It survives the loss of ${counted(may_lose, 'more shard')}.`}
        </p>
        <State state={part.state} />
      </div>
      {remote !== undefined && (
        <Facts
          rows={[
            ['Remote', remote.name],
            ['Bucket', remote.bucket],
            ['Key', remote.key],
          ]}
        />
      )}
      {shards !== undefined && (
        <Table
          title={`Shards of part ${part.number}`}
          columns={['Shard', 'Node', 'Host', 'Zone', 'State']}
          rows={shards.map(({ index, node, host = '', zone = '', state, reason = '' }) => [
            index,
            node ?? 'none',
            <Name text={host} />,
            <Name text={zone} />,
            <>
              <State state={state} /> <Name text={reason} />
            </>,
          ])}
        />
      )}
    </>
  );
}

function State({ state }: { readonly state: string }): VNode {
  const tones: Readonly<Record<string, Tone>> = {
    ok: 'good',
    present: 'good',
    unchecked: 'quiet',
    degraded: 'warn',
  };
  return <Badge tone={tones[state] ?? 'bad'}>{state}</Badge>;
}

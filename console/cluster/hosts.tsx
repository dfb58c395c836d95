import { Fragment, type VNode } from 'preact';
import { useState } from 'preact/hooks';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted, readableTime } from '../ui/format.ts';
import { Filter, usePaged } from '../ui/lists.tsx';
import { Badge, Empty, Name, Sentence } from '../ui/parts.tsx';
import { useRoute } from '../ui/route.ts';
import { filtered, userOf, type DiskRow, type Host } from './disk_tree.ts';
import { plainly } from './finding_groups.ts';
import { Space } from './space.tsx';

const hostsAtOnce = 50;
/** Up to this number of disks, all hosts are unfolded. */
const fewDisks = 24;

interface Actions {
  readonly onManage: (row: DiskRow) => void;
  readonly onReplace: (row: DiskRow) => void;
}

/** Shows zones, their hosts and their disks. A large cluster unfolds only the hosts with faults. */
export function Hosts({ hosts, ...actions }: Actions & { readonly hosts: readonly Host[] }): VNode {
  const [filter, setFilter] = useState(useRoute().parameters.get('filter') ?? '');
  const found = filtered(hosts, filter);
  const [shown, pager] = usePaged(found, { size: hostsAtOnce, filter });
  const count = found.reduce((sum, { rows }) => sum + rows.length, 0);
  const hasZones = hosts.some(({ zone }) => zone !== undefined);
  return (
    <section class="stack" aria-label="Hosts">
      <Filter
        label="Filter disks"
        hint="Filter by host, path, node, set or state"
        value={filter}
        onInput={setFilter}
      />
      {found.length === 0 && <Empty icon="disks" title="No disk matches" hint="Try a shorter filter." />}
      {shown.map((host, at) => (
        <Fragment key={host.name}>
          {hasZones && (at === 0 || shown[at - 1]?.zone !== host.zone) && (
            <h2>
              <Name text={host.zone === undefined ? 'No zone' : `Zone ${host.zone}`} />
            </h2>
          )}
          <HostCard host={host} isOpenAtFirst={host.faults > 0 || count <= fewDisks} {...actions} />
        </Fragment>
      ))}
      {pager}
    </section>
  );
}

function HostCard(props: Actions & { readonly host: Host; readonly isOpenAtFirst: boolean }): VNode {
  const { host, isOpenAtFirst, ...actions } = props;
  const [choice, setChoice] = useState<boolean>();
  const isOpen = choice ?? isOpenAtFirst;
  const nodes = host.rows.flatMap(({ node }) => node ?? []);
  const process = host.rows.find(({ state }) => state === 'up')?.directory;
  const facts = [
    counted(nodes.length, 'node'),
    `${readableBytes(nodes.reduce((sum, node) => sum + (node.used_bytes ?? 0), 0))} stored`,
    ...(host.rack === undefined ? [] : [`rack ${host.rack}`]),
    ...(process?.started === undefined
      ? []
      : [`s3d ${process.version} since ${readableTime(process.started)}`]),
  ];
  const toggle = (event: Event): void => {
    event.preventDefault();
    setChoice(!isOpen);
  };
  return (
    <details class="card host" open={isOpen}>
      <summary onClick={toggle}>
        <strong>
          <Name text={host.name} />
        </strong>
        {host.faults > 0 && <Badge tone="bad">{counted(host.faults, 'fault')}</Badge>}
        <small>
          <Name text={facts.join(' · ')} />
        </small>
      </summary>
      <ul>{isOpen && host.rows.map((row) => <Row key={row.name} row={row} {...actions} />)}</ul>
    </details>
  );
}

function Row({ row, onManage, onReplace }: Actions & { readonly row: DiskRow }): VNode {
  const { name, node, directory, failed, failedWith, state } = row;
  const free = node === undefined ? (directory?.free_bytes ?? null) : node.free_bytes;
  const notes = [
    ...(node?.set === undefined ? [] : [`set ${node.set}`]),
    ...(node === undefined || ['active', state].includes(node.membership) ? [] : [node.membership]),
    ...(typeof node?.used_bytes === 'number' ? [`${readableBytes(node.used_bytes)} stored`] : []),
  ];
  return (
    <li class="disk" aria-label={name}>
      <div>
        <Badge tone={row.isFaulty ? 'bad' : state === 'up' ? 'good' : 'quiet'}>{state}</Badge>
      </div>
      <div class="grow">
        <p>
          {name}
          <small>{notes.map((note) => ` · ${note}`)}</small>
        </p>
        <code class="quiet">
          <Name text={row.path ?? `port ${node?.port}`} />
        </code>
        {failed !== undefined && (
          <Sentence
            class="bad"
            text={
              failedWith === undefined
                ? plainly(failed.reason)
                : `It failed with the disk of ${userOf(failedWith)}`
            }
          />
        )}
      </div>
      {failed === undefined ? <Space free={free} size={directory?.size_bytes ?? null} /> : <span />}
      <div class="bar">
        {failed !== undefined && failed.state !== 'opening' && failedWith === undefined && (
          <button
            type="button"
            class="primary"
            aria-label={`Replace the disk of ${name}`}
            onClick={() => onReplace(row)}
          >
            Replace
          </button>
        )}
        {node !== undefined && (
          <button type="button" aria-label={`Manage ${name}`} onClick={() => onManage(row)}>
            Manage
          </button>
        )}
      </div>
    </li>
  );
}

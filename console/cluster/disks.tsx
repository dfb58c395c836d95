import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Cluster, DataDirectory, DiskList } from '../../admin/cluster/api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Heading, Name, Table } from '../ui/parts.tsx';
import { Removals } from './disk_changes.tsx';
import { hostsOf, type DiskRow } from './disk_tree.ts';
import { Hosts } from './hosts.tsx';
import { NodeDialog, SetDialog } from './manage_dialog.tsx';
import { Moves, OrphanDialog, Orphans, Repairs } from './repair.tsx';
import { ReplaceDialog } from './replace_dialog.tsx';
import { Space } from './space.tsx';

const pollMs = 3000;
const AddDialog = lazy(() => import('./add_dialog.tsx').then(({ AddDialog }) => AddDialog));

interface State {
  readonly cluster: Cluster;
  readonly directories: readonly DataDirectory[];
}

/** Page with all disks, and with what changes them. */
export function Disks({ session }: PageProps): VNode {
  const loaded = useLoaded((signal) => loadState(session, signal), [], pollMs);
  // A dialog keeps what it was opened with, so that it outlasts a reading that fails.
  const [dialog, setDialog] = useState<VNode>();
  const [outcome, setOutcome] = useState('');
  const onClose = (): void => {
    setDialog(undefined);
    loaded.reload();
  };
  const onDone = (text: string): void => {
    setOutcome(text);
    onClose();
  };
  const shared = { session, onClose, onDone };
  const { value } = loaded;
  const hasNodes = value !== undefined && value.cluster.nodes.length > 0;
  return (
    <>
      <Heading title="Disks" hint="Where the store keeps its data.">
        {hasNodes && (
          <button
            type="button"
            class="primary"
            onClick={() => setDialog(<AddDialog {...shared} {...value} />)}
          >
            <Icon name="plus" />
            Add a disk
          </button>
        )}
      </Heading>
      <p role="status" class={outcome === '' ? 'unseen' : 'notice good'}>
        {outcome}
      </p>
      <When loaded={loaded}>
        {({ cluster, directories }) => {
          const { repair, sets = [] } = cluster;
          const hosts = hostsOf(cluster, directories);
          const down = hosts
            .flatMap(({ rows }) => rows)
            .filter(({ node, isFaulty }) => node !== undefined && isFaulty).length;
          const manage = ({ node, path }: DiskRow): void =>
            setDialog(node && <NodeDialog {...shared} cluster={cluster} node={node} directory={path} />);
          const replace = ({ failed }: DiskRow): void =>
            setDialog(failed && <ReplaceDialog {...shared} disk={failed} />);
          return (
            <>
              {repair === null && (
                <p class="notice warn">
                  The metadata database does not answer. Repair is unknown, and nodes can't be changed until
                  it is back.
                </p>
              )}
              {hasNodes && repair !== null && <Removals session={session} />}
              {repair?.rebalance.active === true && <Moves rebalance={repair.rebalance} />}
              {hasNodes ? (
                <Hosts hosts={hosts} onManage={manage} onReplace={replace} />
              ) : (
                <Directories directories={directories} />
              )}
              {sets.length > 0 && (
                <Table
                  title="Erasure sets"
                  columns={['Set', 'Health', 'Up', 'Membership', 'Nodes', '']}
                  rows={sets
                    .toSorted((a, b) => Number(a.health === 'ok') - Number(b.health === 'ok'))
                    .map((set) => [
                      set.id,
                      <Badge tone={set.health === 'ok' ? 'good' : 'bad'}>
                        {set.health.replace('_', '-')}
                      </Badge>,
                      `${set.up} of ${set.nodes.length}`,
                      set.membership,
                      set.nodes.join(', '),
                      <button
                        type="button"
                        aria-label={`Manage Set ${set.id}`}
                        onClick={() => setDialog(<SetDialog {...shared} cluster={cluster} set={set} />)}
                      >
                        Manage
                      </button>,
                    ])}
                />
              )}
              {repair !== null && (
                <div class="tiles">
                  {hasNodes && (
                    <Repairs session={session} repair={repair} down={down} onStarted={loaded.reload} />
                  )}
                  <Orphans
                    audit={repair.audit}
                    onReview={() => setDialog(<OrphanDialog {...shared} audit={repair.audit} />)}
                  />
                </div>
              )}
            </>
          );
        }}
      </When>
      {dialog}
    </>
  );
}

async function loadState(session: Session, signal: AbortSignal): Promise<State> {
  const [cluster, { directories }] = await Promise.all([
    session.json<Cluster>('/cluster', { signal }),
    session.json<DiskList>('/disks', { signal }),
  ]);
  return { cluster, directories };
}

/** Shows the directories of the filesystem backend. */
function Directories({ directories }: Pick<State, 'directories'>): VNode {
  return (
    <section class="card host" aria-label="Directories">
      <h2>Directories</h2>
      <p class="quiet">This store keeps one copy of each object, so rely on RAID or backups for its disks.</p>
      <ul>
        {directories.map(({ role, bucket, path, free_bytes: free, size_bytes: size }) => (
          <li class="disk">
            <div>
              <Badge tone={free === null ? 'bad' : 'good'}>{free === null ? 'no answer' : 'up'}</Badge>
            </div>
            <div class="grow">
              <p class="sentence">
                {role} <Name text={bucket ?? ''} />
              </p>
              <code class="quiet">
                <Name text={path} />
              </code>
            </div>
            <Space free={free} size={size} />
          </li>
        ))}
      </ul>
    </section>
  );
}

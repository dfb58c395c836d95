import type { VNode } from 'preact';
import type { Snapshot } from '../../admin/console/api.ts';
import { readableBytes } from '../../base/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { Alert, Facts, Heading, Table } from '../ui/parts.tsx';
import { Chart } from './chart.tsx';
import { useLiveCluster } from './live.ts';

const tones: Readonly<Record<string, string>> = {
  up: 'good',
  Healthy: 'good',
  down: 'bad',
  Unavailable: 'bad',
  removed: 'quiet',
};

/** Live view of throughput, shard nodes, database replicas and repair. */
export function Cluster({ session }: { readonly session: Session }): VNode {
  const { snapshot, rates, error } = useLiveCluster(session);
  if (snapshot === undefined)
    return (
      <>
        <Heading title="Cluster" hint="Connecting…" />
        <Alert message={error} />
      </>
    );
  const { nodes, db, obstacles, warnings, repair, protection } = snapshot;
  return (
    <>
      <Heading title="Cluster" hint={snapshot.cluster_id}>
        <Badge state={error === undefined ? healthOf(snapshot) : 'Disconnected'} />
      </Heading>
      <Alert message={error} />
      {obstacles.map((obstacle) => (
        <Alert message={obstacle} />
      ))}
      {warnings.map((warning) => (
        <p class="notice warn">{warning}</p>
      ))}
      <div class="tiles">
        <Chart title="Received" values={rates.map((rate) => rate.bytes_in)} format={readableBytes} />
        <Chart title="Sent" values={rates.map((rate) => rate.bytes_out)} format={readableBytes} />
        <Chart
          title="Requests"
          values={rates.map((rate) => rate.requests)}
          format={(value) => value.toFixed(1)}
        />
      </div>
      <small>S3 traffic of this gateway in the last two minutes.</small>
      {protection.length > 0 && (
        <section class="card">
          <h2>What may fail</h2>
          {protection.map((line) => (
            <p>{line}</p>
          ))}
        </section>
      )}
      {nodes.length > 0 && <Nodes nodes={nodes} />}
      <div class="tiles">
        {db.length > 0 && (
          <Table
            title="Database replicas"
            columns={['Replica', 'State', 'Role']}
            rows={db.map(({ id, up, role }) => [id, <Badge state={up ? 'up' : 'down'} />, role])}
          />
        )}
        <section class="card">
          <h2>Repair</h2>
          <Repair repair={repair} />
        </section>
      </div>
    </>
  );
}

function healthOf({ obstacles, nodes, db, repair }: Snapshot): string {
  if (obstacles.length > 0) return 'Unavailable';
  const allAnswer =
    db.every(({ up }) => up) && nodes.every(({ state }) => state === 'up' || state === 'removed');
  return allAnswer && repair?.objects === 0 && repair.rebalance.crowded === undefined
    ? 'Healthy'
    : 'Degraded';
}

function Badge({ state }: { readonly state: string }): VNode {
  return <span class={`badge ${tones[state] ?? 'warn'}`}>{state}</span>;
}

function Nodes({ nodes }: Pick<Snapshot, 'nodes'>): VNode {
  const domains = (['zone', 'rack'] as const).filter((level) =>
    nodes.some((node) => node[level] !== undefined),
  );
  const rows = nodes.map(({ used_bytes: used, free_bytes: free, ...node }) => [
    node.id,
    <Badge state={node.state} />,
    `${node.host}:${node.port}`,
    node.membership,
    node.shards?.toLocaleString('en') ?? '–',
    used === null || free === null ? (
      '–'
    ) : (
      <>
        <small>
          {readableBytes(used)} used, {readableBytes(free)} free
        </small>
        <progress aria-label="Used space" max={used + free} value={used} />
      </>
    ),
    ...domains.map((level) => node[level] ?? '–'),
  ]);
  return (
    <Table
      title="Shard nodes"
      columns={[
        'Node',
        'State',
        'Address',
        'Membership',
        'Shards',
        'Space',
        ...domains.map((level) => (level === 'zone' ? 'Zone' : 'Rack')),
      ]}
      rows={rows}
    />
  );
}

function Repair({ repair }: Pick<Snapshot, 'repair'>): VNode {
  if (repair === null)
    return <p class="notice warn">The database does not answer, so missing shards are unknown.</p>;
  const { objects, bytes, eta_s, rebalance, audit, reasons, comparing = [] } = repair;
  const backlog = `${counted(objects, 'object')}, ${readableBytes(bytes)}, about ${counted(Math.ceil(eta_s / 60), 'minute')}`;
  return (
    <>
      <Facts
        rows={[
          ['Missing shards', objects === 0 ? 'None known' : backlog],
          ['Rebalancing', rebalance.active ? `${counted(rebalance.objects_left, 'object')} left` : 'Idle'],
          ['Orphan audit', audit.halted ? `Halted. ${audit.reason ?? ''}` : counted(audit.orphans, 'orphan')],
        ]}
      />
      {[...reasons, ...comparing].map((reason) => (
        <p class="notice warn">{reason}</p>
      ))}
    </>
  );
}

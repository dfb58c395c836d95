import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { DiskList, FailedDisk, FindingList } from '../../admin/cluster/api.ts';
import type { StoreInfo } from '../../admin/maintenance/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import { CapacityTrend } from '../activity/capacity_trend.tsx';
import { TrafficSummary } from '../activity/traffic_summary.tsx';
import type { Session } from '../api/session.ts';
import { saveFile } from '../ui/download.ts';
import { counted } from '../ui/format.ts';
import { useAction, useJson, useLoaded, useTitle } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { Loading, When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Card, Facts, Sentence, Table } from '../ui/parts.tsx';
import { loadFindings } from './attention.tsx';
import { CapacityCard } from './capacity.tsx';
import { DiskPicture } from './disk_picture.tsx';
import { Verdict } from './findings.tsx';
import { ReplaceDialog } from './replace_dialog.tsx';
import { Target } from './target.tsx';

const findingsMs = 3000;
const figuresMs = 10_000;

/** Page whose first screen has the verdict, the disks, capacity and traffic. Details follow below. */
export function Overview({ session }: PageProps): VNode {
  useTitle('Cluster');
  const findings = useLoaded((signal) => loadFindings(session, signal), [], findingsMs);
  const info = useJson<StoreInfo>(session, '/info', figuresMs);
  const disks = useJson<DiskList>(session, '/disks', figuresMs);
  // The picture must not contradict the verdict, so it is read again at once when that changes.
  useLayoutEffect(() => {
    for (const figures of [info, disks]) if (figures.isLoaded) figures.reload();
  }, [findings.value?.findings.length, findings.value?.summary]);
  const [replaced, setReplaced] = useState<FailedDisk>();
  const saving = useAction();
  return (
    <>
      <h1 class="unseen">Cluster</h1>
      <Alert message={saving.error} />
      <div class="first-screen">
        <Verdict loaded={findings} onReplace={setReplaced}>
          <button
            type="button"
            title="Config, status, metrics and recent log. It has no secrets, but names of hosts, buckets and objects."
            aria-disabled={saving.isBusy}
            onClick={() => saving.run(() => saveReport(session))}
          >
            <Icon name="download" />
            Diagnostics report
          </button>
        </Verdict>
        {findings.error === undefined && (
          <When loaded={info}>
            {(store) => (
              <>
                {disks.isLoaded || disks.error !== undefined ? (
                  <DiskPicture store={store} directories={disks.value?.directories ?? []} />
                ) : (
                  <Loading />
                )}
                <div class="graphs">
                  <CapacityCard session={session} store={store} disks={disks} />
                  <TrafficSummary session={session} />
                </div>
              </>
            )}
          </When>
        )}
      </div>
      {findings.error === undefined && (
        <div class="graphs">
          {findings.value !== undefined && <Protection list={findings.value} />}
          {info.value !== undefined && (
            <>
              <CapacityTrend session={session} />
              <Software store={info.value} disks={disks.value} />
              {info.value.db.length > 0 && info.value.postgres !== true && <Replicas store={info.value} />}
            </>
          )}
        </div>
      )}
      {replaced !== undefined && (
        <ReplaceDialog session={session} disk={replaced} onClose={() => setReplaced(undefined)} />
      )}
    </>
  );
}

function Protection({ list }: { readonly list: FindingList }): VNode | null {
  const { disks_may_fail: disks, archives = [], may_fail: mayFail } = list;
  if (disks === undefined && archives.length === 0 && mayFail.length === 0) return null;
  return (
    <Card title="Protection">
      {disks !== undefined && <p>{disks.text}</p>}
      {archives.map((line) => (
        <Sentence text={line} />
      ))}
      {mayFail.length > 0 && (
        <div class="quiet">
          {mayFail.map((line) => (
            <Sentence text={line} />
          ))}
        </div>
      )}
    </Card>
  );
}

function Software({
  store,
  disks,
}: {
  readonly store: StoreInfo;
  readonly disks: DiskList | undefined;
}): VNode {
  const nodes = store.nodes.filter(({ membership }) => membership !== 'removed');
  const versions = new Map(
    disks?.directories.flatMap((one) => (one.role === 'node' ? [[one.id, one.version]] : [])),
  );
  const byVersion = Map.groupBy(nodes, ({ id }) => versions.get(id) ?? 'unknown');
  const ofNodes = [...byVersion].map(([version, { length }]) => `${version} on ${counted(length, 'node')}`);
  const metadata =
    store.postgres === true
      ? `PostgreSQL, ${store.db.some(({ up }) => up) ? 'up' : 'down'}`
      : counted(store.db.length, 'replica');
  const ofCluster = [
    ['Shard nodes', `${nodes.filter(({ state }) => state === 'up').length} of ${nodes.length} up`],
    ['Versions', disks === undefined ? '…' : ofNodes.join(', ')],
    ['Metadata', metadata],
  ] as const;
  return (
    <section class="card" aria-label="Store">
      <h2>Store</h2>
      <Facts
        rows={[
          ['This gateway', `s3d ${store.version}, up for ${readableSeconds(store.uptime_s)}`],
          ...(store.backend === 'filesystem' ? ([['Backend', 'Files on one machine']] as const) : ofCluster),
          ['Region', store.region],
          ['ID', store.cluster_id],
        ]}
      />
    </section>
  );
}

function Replicas({ store }: { readonly store: StoreInfo }): VNode {
  const free = new Map(store.disks.map(({ name, free_bytes: bytes }) => [name, bytes]));
  const rows = store.db.map(({ id, up, role }) => {
    const bytes = free.get(`db ${id}`) ?? null;
    const state = <Badge tone={up ? 'good' : 'bad'}>{up ? 'up' : 'down'}</Badge>;
    return [id, state, up ? role : '–', bytes === null ? '–' : readableBytes(bytes)];
  });
  return (
    <Target id="replicas">
      <Table title="Database replicas" columns={['Replica', 'State', 'Role', 'Free']} rows={rows} />
    </Target>
  );
}

async function saveReport(session: Session): Promise<void> {
  const report = JSON.stringify(await session.json('/diagnostics/report'), undefined, 2);
  saveFile(`s3d-diagnose-${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}.json`, report);
}

import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Capacity, DiskList, FailedDisk } from '../../admin/cluster/api.ts';
import type { StoreInfo } from '../../admin/maintenance/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import { CapacityTrend } from '../activity/capacity_trend.tsx';
import type { Session } from '../api/session.ts';
import { saveFile } from '../ui/download.ts';
import { counted } from '../ui/format.ts';
import { useAction, useJson, useLoaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Facts, Heading, Sentence, Table } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { loadFindings } from './attention.tsx';
import { Verdict } from './findings.tsx';
import { ReplaceDialog } from './replace_dialog.tsx';
import { Target } from './target.tsx';

const findingsMs = 3000;
const figuresMs = 10_000;
const bucketsMs = 60_000;

/** Page that says whether the store is well, and how full it is. */
export function Overview({ session }: PageProps): VNode {
  const findings = useLoaded((signal) => loadFindings(session, signal), [], findingsMs);
  // The figures are read again at once when the findings change.
  const problems = findings.value?.findings.length;
  const info = useJson<StoreInfo>(session, '/info', figuresMs);
  const disks = useJson<DiskList>(session, '/disks', figuresMs);
  useLayoutEffect(() => {
    for (const figures of [info, disks]) if (figures.isLoaded) figures.reload();
  }, [problems]);
  const [replaced, setReplaced] = useState<FailedDisk>();
  const saving = useAction();
  const archives = findings.value?.archives ?? [];
  const disksMayFail = findings.value?.disks_may_fail;
  const mayFail = findings.value?.may_fail ?? [];
  return (
    <>
      <Heading title="Cluster" hint="Health and capacity of the store.">
        <button
          type="button"
          title="Config, status, metrics and recent log. It has no secrets, but names of hosts, buckets and objects."
          aria-disabled={saving.isBusy}
          onClick={() => saving.run(() => saveReport(session))}
        >
          <Icon name="download" />
          Diagnostics report
        </button>
      </Heading>
      <Alert message={saving.error} />
      <Verdict loaded={findings} onReplace={setReplaced} />
      {disksMayFail !== undefined && <p class="card">{disksMayFail.text}</p>}
      {archives.length > 0 && (
        <section class="card" aria-label="Archive of the metadata">
          {archives.map((line) => (
            <Sentence text={line} />
          ))}
        </section>
      )}
      {mayFail.length > 0 && (
        <details class="card">
          <summary>What may fail, in detail</summary>
          {mayFail.map((line) => (
            <Sentence text={line} />
          ))}
        </details>
      )}
      {findings.error === undefined && (
        <When loaded={info}>
          {(store) => (
            <>
              <div class="tiles">
                <section class="card" aria-label="Capacity">
                  <h2>Capacity</h2>
                  <When loaded={disks}>
                    {({ capacity }) => <Room capacity={capacity} code={store.erasure_code} />}
                  </When>
                </section>
                <Contents session={session} store={store} />
              </div>
              <CapacityTrend session={session} />
              <div class="tiles">
                <Software store={store} disks={disks.value} />
                {store.db.length > 0 && store.postgres !== true && <Replicas store={store} />}
              </div>
            </>
          )}
        </When>
      )}
      {replaced !== undefined && (
        <ReplaceDialog session={session} disk={replaced} onClose={() => setReplaced(undefined)} />
      )}
    </>
  );
}

function Room(props: { readonly capacity: Capacity; readonly code: StoreInfo['erasure_code'] }): VNode {
  const { capacity, code } = props;
  const { usable_bytes: size, usable_free_bytes: free, uncounted } = capacity;
  return (
    <>
      <p>
        <strong class="figure">{readableBytes(free)}</strong> free of {readableBytes(size)} usable
      </p>
      <progress aria-label="Used space" max={size} value={size - free} />
      {code !== null && (
        <p class="quiet">
          Raw: {readableBytes(capacity.raw_free_bytes)} free of {readableBytes(capacity.raw_bytes)}. Each
          object is stored as {code.data} data and {code.parity} parity shards, so the usable space is an
          upper bound.
        </p>
      )}
      {uncounted > 0 && <p class="warn">Without {counted(uncounted, 'disk')} that did not answer.</p>}
      <a class="link" href={hrefOf('cluster/disks')}>
        All disks
      </a>
    </>
  );
}

function Contents({ session, store }: { readonly session: Session; readonly store: StoreInfo }): VNode {
  const {
    value: page,
    isDenied,
    error,
  } = useJson<{ buckets: unknown[]; next_marker?: string | null }>(session, '/buckets', bucketsMs);
  const unknown = isDenied ? 'You may not see this' : error === undefined ? '…' : 'Unknown';
  const more = typeof page?.next_marker === 'string' ? 'More than ' : '';
  return (
    <section class="card" aria-label="Contents">
      <h2>Contents</h2>
      <p>
        <strong class="figure">{store.usage === null ? 'Unknown' : readableBytes(store.usage.bytes)}</strong>
      </p>
      <Facts
        rows={[
          ['Buckets', page === undefined ? unknown : more + page.buckets.length.toLocaleString('en')],
          [
            'Objects',
            store.usage === null
              ? 'Unknown'
              : `${store.usage.versions.toLocaleString('en')}, with old versions`,
          ],
        ]}
      />
    </section>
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

import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { jobMetrics } from './jobs.ts';
import { postgresMetrics } from '../../s3db/postgres/metrics.ts';
import { replicaMetrics } from '../../s3db/server/metrics.ts';
import { expiryMetric } from '../certificates/expiry.ts';
import type { Config } from '../config/config.ts';
import { contentMetrics } from '../gateway/content.ts';
import { clusterMetrics, filesystemMetrics } from '../gateway/metrics.ts';
import { auditMetrics } from '../features/audit_webhooks.ts';
import { queueMetrics } from '../features/events.ts';
import { features } from '../features/list.ts';
import { readThroughMetrics } from '../features/replication.ts';
import { accessLogMetrics, metadataMetrics } from './backlogs.ts';
import { processMeters } from './meters.ts';
import { withStandardNames } from './registry.ts';
import { adminLoginMetric, s3Metrics } from './requests.ts';
import { fileScrubMetrics, shardStoreMetrics } from './shard_stores.ts';
import { budgetMetric, transferMetrics } from './memory.ts';

interface Described {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labelNames: readonly string[];
}

/** Source for metrics that are only described. */
function unread(): never {
  throw new Error('the reference reads no values');
}

/** Functions that register metrics, by the processes that call them. The monitoring test finds any that is missing here. */
const sections: Readonly<Record<string, (registry: Registry) => void>> = {
  Gateways: (registry) => {
    s3Metrics(registry);
    adminLoginMetric(registry);
    transferMetrics(registry, { stats: unread });
    for (const feature of features) feature.metrics?.({ registry } as never);
    readThroughMetrics(registry, { counts: { served: 0, absent: 0, unanswered: 0 } });
    contentMetrics(registry, unread);
    metadataMetrics(registry, { state: { scan: unread, exists: unread }, gcDelayMs: 0, clock: unread });
    jobMetrics(registry, unread);
    accessLogMetrics(registry, { stats: { pendingBytes: 0, delivered: 0, dropped: 0 } });
  },
  'Gateways with `[[notifications]]`': queueMetrics,
  'Gateways with `[[audit_webhooks]]`': auditMetrics,
  'Filesystem backend': (registry) => {
    filesystemMetrics(registry, { directory: '', refusals: unread, audit: unread });
    fileScrubMetrics(registry, { status: unread } as never);
  },
  'Distributed backend: the cluster as each gateway sees it': (registry) =>
    clusterMetrics(registry, { view: { nodes: unread, repair: unread }, skewsMs: unread }),
  'Distributed backend: the shard nodes of a process': (registry) => shardStoreMetrics(registry),
  'Processes with a database replica': (registry) => replicaMetrics(registry, { id: 1, status: unread }),
  'Gateways with the metadata in PostgreSQL': postgresMetrics,
};

const introduction = `# Metrics

This page is generated from the metrics that s3d registers. [Monitoring](../operate/monitor.md) says how to collect them.

- A metric whose value is unknown is absent, such as the repair queue while the database is down. \`s3d_scrape_failures_total\` counts that.
- A metric whose meaning says "Deprecated" keeps its name and type. \`/metrics?deprecated=false\` leaves it out.
- The label \`disk\` is \`node-N\` or \`db-N\`; on the filesystem backend \`content\`, \`metadata\`, or \`bucket-NAME\` for a served directory.
`;

function table(title: string, registry: Registry): string {
  const metrics = withStandardNames(registry.getMetricsAsArray() as unknown as Described[]);
  const rows = metrics
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(
      ({ name, type, labelNames, help }) => `| \`${name}\` | ${type} | ${labelNames.join(', ')} | ${help} |`,
    );
  return [`## ${title}`, '', '| metric | type | labels | meaning |', '|---|---|---|---|', ...rows, ''].join(
    '\n',
  );
}

// prom-client has some metrics of the process only on Linux.
test.runIf(process.platform === 'linux')('the reference of the metrics is up to date', async () => {
  const { registry: common } = await processMeters({ backend: 'filesystem' } as Config);
  expiryMetric(common, unread);
  budgetMetric(common, 0);
  const tables = Object.entries(sections).map(([title, register]) => {
    const registry = new Registry();
    register(registry);
    return table(title, registry);
  });
  const page = [introduction, table('All processes', common), ...tables].join('\n');
  await expect(page).toMatchFileSnapshot('../../docs/reference/metrics.md');
});

import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Counter, Gauge, type Registry } from 'prom-client';
import type { Feed } from '../../admin/diagnostics/source.ts';
import { Webhook } from '../../base/http/webhook.ts';
import { auditEntry } from '../../s3/watch/minio_entries.ts';
import { UsageError } from '../errors.ts';
import { AuditFolder, auditFolderPath } from './audit_folder.ts';
import { AuditQueue } from './audit_queue.ts';
import { BacklogMark } from './backlog_mark.ts';
import type { Feature } from './feature.ts';

const pollMs = 50;

type Queues = readonly {
  readonly name: string;
  readonly queue: AuditQueue;
  readonly folder: AuditFolder | undefined;
}[];

interface Audit {
  readonly queues: Queues;
  readonly mark: BacklogMark;
}

/** Sends MinIO's audit entry for each request of this process to the `[[audit_webhooks]]`. */
export const auditWebhooks: Feature<undefined, Audit> = {
  open: ({ context, registry, holder }) => {
    const { config, logger } = context;
    const mark = new BacklogMark('audit', { context, holder });
    if (config.audit_webhooks.length === 0) return { queues: [], mark };
    const paths = config.audit_webhooks.map(({ name, queue_dir: dir }) =>
      dir === undefined ? undefined : auditFolderPath(resolve(config.base_path, dir), name),
    );
    const known = paths.filter((path) => path !== undefined);
    if (new Set(known).size < known.length)
      throw new UsageError(
        `${config.file}: audit_webhooks: those with the same queue_dir need different names`,
      );
    const entries = auditMetrics(registry, () => queues);
    const queues: Queues = config.audit_webhooks.map((table, at) => {
      const { name, batch_size: batchSize, queue_size: queueSize } = table;
      const queue = new AuditQueue({
        ...{ name, batchSize, queueSize, logger },
        webhook: new Webhook(table, config.base_path),
        count: (outcome, count) => {
          entries.inc({ webhook: name, outcome }, count);
          if (outcome === 'dropped') mark.noteLoss();
        },
      });
      const path = paths[at];
      const folder =
        path === undefined ? undefined : new AuditFolder({ path, known, queue, queueSize, logger });
      return { name, queue, folder };
    });
    return { queues, mark };
  },
  ownHealth: ({ part: { queues, mark } }) => ({
    obstacles: () => [],
    warnings: () => [
      ...new Set(queues.flatMap(({ queue, folder }) => [...queue.warnings(), ...(folder?.warnings() ?? [])])),
      ...(mark.hasEarlierLoss ? ['audit entries may have been lost before a restart in the last hour'] : []),
    ],
  }),
  prepare: async (_, { context: { config, diagnostics, identity, shutdown, fatal }, part }) => {
    const { queues, mark } = part;
    await mark.recover();
    if (queues.length === 0) return [];
    if (diagnostics === undefined)
      throw new UsageError(`${config.file}: audit_webhooks: this server can't watch its requests`);
    const feed = await diagnostics.open({ kind: 'requests', filter: {}, withDetails: true });
    // Even with a folder, the newest entries wait in memory. So only a clean stop can tell that none was lost.
    await mark.set(true);
    const stop = new AbortController();
    const passing = passOn(feed, { ...part, deploymentId: identity.clusterId, signal: stop.signal }).catch(
      fatal,
    );
    // Parts are closed in reverse order, so the S3 listener has answered its last requests by then.
    shutdown.add('audit webhooks', async () => {
      stop.abort();
      await passing;
      feed.close();
      await Promise.all(
        queues.map(async ({ queue, folder }) => {
          await folder?.flush();
          await queue.close();
          await folder?.flush();
        }),
      );
      await mark.set(waitsInMemory(queues));
    });
    return [];
  },
};

async function passOn(
  feed: Feed,
  { queues, mark, deploymentId, signal }: Audit & { deploymentId: string; signal: AbortSignal },
): Promise<void> {
  for (let isLast = false; !isLast;) {
    await sleep(pollMs);
    isLast = signal.aborted;
    const { requests, dropped } = await feed.take();
    const lines = requests
      .flatMap((record) => auditEntry(record, deploymentId) ?? [])
      .map((entry) => `${JSON.stringify(entry)}\n`);
    for (const { queue, folder } of queues) {
      if (dropped > 0) queue.lose(dropped);
      (folder ?? queue).add(lines);
    }
    // This tries again if no disk has taken the mark.
    void mark.set(true);
  }
}

function waitsInMemory(queues: Queues): boolean {
  return queues.some(({ queue, folder }) => queue.hasUnstored || folder?.hasUnwritten === true);
}

/** Registers the metrics of audit webhooks, and returns the counter of entries. */
export function auditMetrics(registry: Registry, queues: () => Queues = () => []): Counter {
  const registers = [registry];
  new Gauge({
    name: 's3d_audit_entries_queued',
    help: 'Audit entries that wait in memory or on disk',
    labelNames: ['webhook'],
    registers,
    collect() {
      for (const { name, queue, folder } of queues())
        this.set({ webhook: name }, queue.size + (folder?.size ?? 0));
    },
  });
  return new Counter({
    name: 's3d_audit_entries_total',
    help: 'Audit entries by what became of them: delivered, failed (and tried again), dropped',
    labelNames: ['webhook', 'outcome'],
    registers,
  });
}

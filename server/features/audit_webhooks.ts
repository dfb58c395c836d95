import { setTimeout as sleep } from 'node:timers/promises';
import { Counter, Gauge, type Registry } from 'prom-client';
import type { Feed } from '../../admin/diagnostics/source.ts';
import { Webhook } from '../../base/http/webhook.ts';
import { auditEntry } from '../../s3/watch/minio_entries.ts';
import { UsageError } from '../errors.ts';
import { AuditQueue } from './audit_queue.ts';
import type { Feature } from './feature.ts';

const pollMs = 50;

type Queues = readonly { readonly name: string; readonly queue: AuditQueue }[];

/** Sends MinIO's audit entry for each request of this process to the `[[audit_webhooks]]`. */
export const auditWebhooks: Feature<undefined, Queues> = {
  open: ({ context: { config, logger }, registry }) => {
    if (config.audit_webhooks.length === 0) return [];
    const entries = auditMetrics(registry, () => queues);
    const queues: Queues = config.audit_webhooks.map((table) => ({
      name: table.name,
      queue: new AuditQueue({
        ...{ name: table.name, batchSize: table.batch_size, queueSize: table.queue_size, logger },
        webhook: new Webhook(table, config.base_path),
        count: (outcome, count) => entries.inc({ webhook: table.name, outcome }, count),
      }),
    }));
    return queues;
  },
  ownHealth: ({ part }) => ({
    obstacles: () => [],
    warnings: () => [...new Set(part.flatMap(({ queue }) => queue.warnings()))],
  }),
  prepare: async (_, { context: { config, diagnostics, identity, shutdown, fatal }, part: queues }) => {
    if (queues.length === 0) return [];
    if (diagnostics === undefined)
      throw new UsageError(`${config.file}: audit_webhooks: this server can't watch its requests`);
    const feed = await diagnostics.open({ kind: 'requests', filter: {}, withDetails: true });
    const stop = new AbortController();
    const passing = passOn(feed, { queues, deploymentId: identity.clusterId, signal: stop.signal }).catch(
      fatal,
    );
    // Parts are closed in reverse order, so the S3 listener has answered its last requests by then.
    shutdown.add('audit webhooks', async () => {
      stop.abort();
      await passing;
      feed.close();
      await Promise.all(queues.map(({ queue }) => queue.close()));
    });
    return [];
  },
};

async function passOn(
  feed: Feed,
  { queues, deploymentId, signal }: { queues: Queues; deploymentId: string; signal: AbortSignal },
): Promise<void> {
  for (let isLast = false; !isLast;) {
    await sleep(pollMs);
    isLast = signal.aborted;
    const { requests, dropped } = await feed.take();
    const lines = requests
      .flatMap((record) => auditEntry(record, deploymentId) ?? [])
      .map((entry) => `${JSON.stringify(entry)}\n`);
    for (const { queue } of queues) {
      if (dropped > 0) queue.lose(dropped);
      queue.add(lines);
    }
  }
}

/** Registers the metrics of audit webhooks, and returns the counter of entries. */
export function auditMetrics(registry: Registry, queues: () => Queues = () => []): Counter {
  const registers = [registry];
  new Gauge({
    name: 's3d_audit_entries_queued',
    help: 'Audit entries that wait in memory',
    labelNames: ['webhook'],
    registers,
    collect() {
      for (const { name, queue } of queues()) this.set({ webhook: name }, queue.size);
    },
  });
  return new Counter({
    name: 's3d_audit_entries_total',
    help: 'Audit entries by what became of them: delivered, failed (and tried again), dropped',
    labelNames: ['webhook', 'outcome'],
    registers,
  });
}

import type { z } from 'zod';
import { addHistogram, countLatency } from '../../base/latency_histogram.ts';
import { hasFailed, type RequestRecord } from '../../s3/watch/request_record.ts';
import type { requestGroup } from './api.ts';
import type { Grouping } from './terms.ts';

/** Totals of the finished requests that have the same operation, bucket and so on. */
export type RequestGroup = z.output<typeof requestGroup>;

/** Clients choose buckets and keys, so their number needs a limit. */
const maxGroups = 1000;

const nameOf: Readonly<Record<Grouping, (record: RequestRecord) => string>> = {
  operation: ({ operation }) => operation,
  bucket: ({ bucket }) => bucket,
  key: ({ bucket, key }) => (key === '' ? bucket : `${bucket}/${key}`),
  'access-key': (record) => record.access_key_id ?? '',
  client: ({ client }) => client ?? '',
};

export class RequestGroups {
  readonly #groups = new Map<string | null, RequestGroup>();

  count(record: RequestRecord, by: Grouping): void {
    const group = this.#group(nameOf[by](record));
    group.requests += 1;
    if (hasFailed(record)) group.errors += 1;
    group.received_bytes += record.received_bytes;
    group.sent_bytes += record.sent_bytes;
    countLatency(group.latency_ms, record.duration_ms);
  }

  /** Removes and returns the groups, those with the most requests first. */
  take(): RequestGroup[] {
    const groups = [...this.#groups.values()].sort(byRequests);
    this.#groups.clear();
    return groups;
  }

  /** Adds up the groups of several threads or gateways. The busiest ones keep their names. */
  static merge(parts: readonly RequestGroup[]): RequestGroup[] {
    const merged = new RequestGroups();
    for (const part of parts.toSorted(byRequests)) {
      const group = merged.#group(part.name);
      group.requests += part.requests;
      group.errors += part.errors;
      group.received_bytes += part.received_bytes;
      group.sent_bytes += part.sent_bytes;
      addHistogram(group.latency_ms, part.latency_ms);
    }
    return merged.take();
  }

  #group(wanted: string | null): RequestGroup {
    const name = this.#groups.has(wanted) || this.#groups.size < maxGroups ? wanted : null;
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = { name, requests: 0, errors: 0, received_bytes: 0, sent_bytes: 0, latency_ms: {} };
      this.#groups.set(name, group);
    }
    return group;
  }
}

function byRequests(a: RequestGroup, b: RequestGroup): number {
  return b.requests - a.requests;
}

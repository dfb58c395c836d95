import { z } from 'zod';
import { named, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';
import { jobFields } from '../jobs/api.ts';

const latency = z.number().nullable();
const figures = {
  requests: z.int(),
  client_errors: z.int().describe('Answers with a status from 400 to 499.'),
  server_errors: z.int().describe('Answers with a status from 500.'),
  received_bytes: z.int(),
  sent_bytes: z.int(),
  p50_ms: latency.describe('Time that half of the requests did not exceed. Null without requests.'),
  p99_ms: latency.describe('The same for 99% of them. 60000 stands for more than 30 seconds.'),
};

const trafficHistory = named('TrafficHistory', {
  from: time,
  to: time,
  interval_s: z.int(),
  intervals: z
    .array(
      named('TrafficInterval', {
        start: time,
        seconds: z.number().describe('Less than interval_s for the current interval.'),
        gateways: z.int().describe('Number of gateways that have recorded it.'),
        ...figures,
      }),
    )
    .describe('Oldest first. An interval that no gateway has recorded is left out.'),
  total: named('TrafficTotal', figures),
  gateways: z
    .array(named('GatewayTraffic', { name: text, ...figures }))
    .describe('Totals of each gateway, whatever the parameter gateway says.'),
  truncated: z.boolean().describe('Whether there were too many rows, so that the oldest are left out.'),
});
export type TrafficHistory = Json<typeof trafficHistory>;

const capacitySample = named('CapacitySample', {
  time,
  stored_bytes: z.int().nullable().describe('Size of all objects and versions.'),
  used_bytes: z.int().nullable().describe('With parity. Null while a shard node does not answer.'),
  free_bytes: z.int().nullable(),
});
export type CapacitySample = Json<typeof capacitySample>;

const capacityHistory = named('CapacityHistory', {
  interval_s: z.int(),
  samples: z.array(capacitySample).describe('Oldest first. The last is of this moment.'),
  full_in_days: z.int().nullable().describe('Null unless the used space has grown steadily for three days.'),
});
export type CapacityHistory = Json<typeof capacityHistory>;

const age = z.int().describe('Seconds since the gateway reported this.');
const silent = z.boolean().describe('Whether its next report is overdue, as when it has stopped.');

const gatewayList = named('GatewayList', {
  gateways: z.array(
    named('Gateway', {
      name: text.describe('HOST:PORT of its S3 listener.'),
      admin_url: text,
      serves_s3: z.boolean().describe('False for a process with -shards-only.'),
      answering: z.boolean().describe('Whether it is the one that gives this answer.'),
      age_s: age,
      silent,
    }),
  ),
});
export type GatewayList = Json<typeof gatewayList>;

export const eventTarget = named('EventTarget', {
  name: text,
  type: text,
  queued: z.int().nullable().describe('As last counted by the gateway that delivers.'),
  delivered: z.int().describe('Since the gateways started, like failed and dropped.'),
  failed: z.int().describe('Attempts that failed. Their events are tried again.'),
  dropped: z.int(),
});
export type EventTarget = Json<typeof eventTarget>;

const storeJobs = named('StoreJobList', {
  jobs: z.array(named('StoreJob', { ...jobFields, gateway: text, age_s: age, silent })),
  event_targets: z.array(eventTarget),
});
export type StoreJobs = Json<typeof storeJobs>;

/** Figures that all gateways record in the metadata, so that any of them can answer for the whole store. */
export const history = {
  'GET /history/traffic': {
    id: 'getTrafficHistory',
    summary: 'Returns the S3 requests, bytes, errors and latency of all gateways, for every five minutes.',
    query: z.strictObject({
      hours: wholeNumber(1, 24).default(24).describe('Default: 24.'),
      gateway: text.optional().describe('Name of one gateway. Default: the sum of all.'),
    }),
    answer: trafficHistory,
  },
  'GET /history/capacity': {
    id: 'getCapacityHistory',
    summary: 'Returns the used and free space for every six hours, and when the store will be full.',
    query: z.strictObject({ days: wholeNumber(1, 90).default(90).describe('Default: 90.') }),
    answer: capacityHistory,
  },
  'GET /gateways': {
    id: 'listGateways',
    summary: 'Lists the gateways that have reported in the last day.',
    answer: gatewayList,
  },
  'GET /gateways/jobs': {
    id: 'listStoreJobs',
    summary: 'Lists the background jobs of all gateways, and the queues of the event targets.',
    answer: storeJobs,
  },
} satisfies Routes;

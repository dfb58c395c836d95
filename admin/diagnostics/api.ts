import { z } from 'zod';
import type { Answer } from '../http/model.ts';
import { anyObject, named, oneOf, text, time, wholeNumber, type Json, type Routes } from '../http/route.ts';
import { groupings, logLevels, logParts, type LogEntry } from './terms.ts';

export const maxLogLines = 10_000;
const logEntries = z.array(anyObject<LogEntry>());

const requestRecord = named('RequestRecord', {
  time,
  request_id: text,
  operation: text,
  method: text,
  bucket: text,
  key: text,
  status: z.int().describe('0 until the answer begins.'),
  duration_ms: z.number(),
  received_bytes: z.int(),
  sent_bytes: z.int(),
  broken: z.boolean().describe("Whether the answer couldn't be sent completely."),
  client: text.optional(),
  access_key_id: text.optional(),
  error_code: text.optional(),
  reason: text.optional(),
  trace_id: text.optional(),
});

export type TracedRequest = Json<typeof requestRecord>;

/** A line of a stream. `gateway` is present if the request had this parameter. */
export type StreamLine =
  /** Everything that this gateway does after the first of these is in the stream. It is repeated while nothing else is sent. */
  | { readonly type: 'listening' }
  | ({ readonly type: 'request'; readonly gateway?: string } & TracedRequest)
  | { readonly type: 'log'; readonly gateway?: string; readonly entry: LogEntry }
  | { readonly type: 'dropped'; readonly count: number }
  /** Another gateway's lines are missing from here on. */
  | { readonly type: 'unreachable'; readonly gateway: string; readonly message: string }
  | StreamEnd;

export interface StreamEnd {
  readonly type: 'end';
  readonly error: 'AccessDenied' | 'ServiceUnavailable';
  readonly message: string;
}

export const requestGroup = named('RequestGroup', {
  name: text.nullable().describe('Null for the requests beyond 1000 groups.'),
  requests: z.int(),
  errors: z.int(),
  received_bytes: z.int(),
  sent_bytes: z.int(),
  latency_ms: z.record(text, z.int()).describe('Numbers of requests by the upper bound of their duration.'),
});

const requestTotals = named('RequestTotals', {
  interval_ms: z.int(),
  groups: z.array(requestGroup),
  running_count: z.int(),
  running: z.array(requestRecord),
  unreachable: z.array(text).optional().describe('With the parameter gateway: those that gave no answer.'),
});
export type RequestTotals = Json<typeof requestTotals>;

const diagnosticReport = named('DiagnosticReport', {
  config: anyObject(),
  system: anyObject(),
  status: anyObject(),
  metrics: text,
  log: logEntries,
});
export type DiagnosticReport = Json<typeof diagnosticReport>;

const gateway = text
  .optional()
  .describe('For sessions of the console: all, or a name from /gateways. Default: this gateway.');
const filter = {
  bucket: text.optional(),
  prefix: text.optional().describe('Start of the object key.'),
  operation: text.optional().describe('Such as PutObject.'),
  status: text
    .regex(/^[1-5](?:\d\d|xx)$/, 'expected a status such as 404, or a class such as 5xx')
    .optional()
    .describe('Such as 404 or 5xx.'),
  errors: z
    .boolean('expected one of true, false')
    .default(false)
    .describe('Only requests with a status from 400, or an incomplete answer.'),
  slower_than_ms: wholeNumber(0, 86_400_000).optional(),
  access_key_id: text.optional(),
};
const logQuery = z.strictObject({
  level: oneOf(logLevels).default('debug').describe('Lowest level.'),
  part: oneOf(logParts)
    .optional()
    .describe('events: without S3 requests. audit: only the audit log. Default: all.'),
  limit: wholeNumber(0, maxLogLines).default(100).describe('Number of recent lines. Default: 100.'),
});

function stream(items: string): Answer {
  return {
    description: `A JSON object on each line. Its type is ${items}, listening, dropped (with count), unreachable (with gateway and message) or end (with error and message).`,
    content: { 'application/x-ndjson': { schema: { type: 'string', format: 'binary' } } },
  };
}

/** Routes for this process's live requests, log and report. */
export const diagnostics = {
  'GET /diagnostics/trace': {
    id: 'traceRequests',
    summary: 'Streams the S3 requests of this gateway as they finish.',
    query: z.strictObject({ ...filter, gateway }),
    otherAnswers: { 200: stream('request (with the fields of RequestRecord)') },
  },
  'GET /diagnostics/top': {
    id: 'measureRequests',
    summary: 'Counts the S3 requests of this gateway for an interval, and lists the longest running ones.',
    query: z.strictObject({
      ...filter,
      by: oneOf(groupings).default('operation').describe('Default: operation.'),
      interval_ms: wholeNumber(100, 20_000).default(2000).describe('Default: 2000.'),
      limit: wholeNumber(1, 100).default(10).describe('Number of running requests. Default: 10.'),
      gateway,
    }),
    answer: requestTotals,
  },
  'GET /diagnostics/logs': {
    id: 'getLog',
    summary: "Returns the last lines of this process's log.",
    query: logQuery,
    answer: named('RecentLog', { entries: logEntries }),
  },
  'GET /diagnostics/logs/follow': {
    id: 'followLog',
    summary: "Streams the last lines of this process's log, and then the new ones.",
    query: logQuery.extend({ gateway }),
    otherAnswers: { 200: stream('log (with entry)') },
  },
  'GET /diagnostics/report': {
    id: 'getDiagnosticReport',
    summary: "Returns this process's config, versions, status, metrics and log, without secrets.",
    answer: diagnosticReport,
  },
} satisfies Routes;

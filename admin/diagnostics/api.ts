import { groupings } from './request_groups.ts';
import { logLevels } from './source.ts';
import type { Answer } from '../http/model.ts';
import {
  answer,
  anything,
  between,
  boolean,
  described,
  integer,
  list,
  map,
  nullable,
  number,
  object,
  oneOf,
  ref,
  text,
  time,
  type Subject,
} from '../http/notation.ts';

const filter = {
  'bucket?': text,
  'prefix?': described(text, 'Start of the object key.'),
  'operation?': described(text, 'Such as PutObject.'),
  'status?': described(text, 'Such as 404 or 5xx.'),
  'errors?': described(boolean, 'Only requests with a status from 400, or an incomplete answer.'),
  'slower_than_ms?': between(0, 86_400_000),
  'access_key_id?': text,
};
const logQuery = {
  'level?': described(oneOf(...logLevels), 'Lowest level.'),
  'limit?': described(between(0, 10_000), 'Number of recent lines. Default: 100.'),
};
const logEntries = list(map(anything));

function stream(items: string): Answer {
  return {
    description: `A JSON object on each line. Its type is ${items}, listening, dropped (with count) or end (with error and message).`,
    content: { 'application/x-ndjson': { schema: { type: 'string', format: 'binary' } } },
  };
}

/** What the process behind this listener does. */
export const diagnostics: Subject = {
  schemas: {
    RequestRecord: object({
      time,
      request_id: text,
      operation: text,
      method: text,
      bucket: text,
      key: text,
      status: described(integer, '0 until the answer begins.'),
      duration_ms: number,
      received_bytes: integer,
      sent_bytes: integer,
      broken: described(boolean, "Whether the answer couldn't be sent completely."),
      'client?': text,
      'access_key_id?': text,
      'error_code?': text,
      'reason?': text,
      'trace_id?': text,
    }),
    RequestGroup: object({
      name: described(nullable(text), 'Null for the requests beyond 1000 groups.'),
      requests: integer,
      errors: integer,
      received_bytes: integer,
      sent_bytes: integer,
      latency_ms: described(map(integer), 'Numbers of requests by the upper bound of their duration.'),
    }),
    RequestTotals: object({
      interval_ms: integer,
      groups: list(ref('RequestGroup')),
      running_count: integer,
      running: list(ref('RequestRecord')),
    }),
    RecentLog: object({ entries: logEntries }),
    DiagnosticReport: object({
      config: map(anything),
      system: map(anything),
      status: map(anything),
      metrics: text,
      log: logEntries,
    }),
  },
  routes: {
    'GET /diagnostics/trace': {
      id: 'traceRequests',
      summary: 'Streams the S3 requests of this gateway as they finish.',
      query: filter,
      answers: { 200: stream('request (with the fields of RequestRecord)') },
    },
    'GET /diagnostics/top': {
      id: 'measureRequests',
      summary: 'Counts the S3 requests of this gateway for an interval, and lists the longest running ones.',
      query: {
        ...filter,
        'by?': described(oneOf(...groupings), 'Default: operation.'),
        'interval_ms?': described(between(100, 20_000), 'Default: 2000.'),
        'limit?': described(between(1, 100), 'Number of running requests. Default: 10.'),
      },
      answers: { 200: answer('RequestTotals') },
    },
    'GET /diagnostics/logs': {
      id: 'getLog',
      summary: "Returns the last lines of this process's log.",
      query: logQuery,
      answers: { 200: answer('RecentLog') },
    },
    'GET /diagnostics/logs/follow': {
      id: 'followLog',
      summary: "Streams the last lines of this process's log, and then the new ones.",
      query: logQuery,
      answers: { 200: stream('log (with entry)') },
    },
    'GET /diagnostics/report': {
      id: 'getDiagnosticReport',
      summary: "Returns this process's config, versions, status, metrics and log, without secrets.",
      answers: { 200: answer('DiagnosticReport') },
    },
  },
};

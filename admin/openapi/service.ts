import { risks } from '../cluster/api.ts';
import {
  answer,
  anything,
  boolean,
  described,
  integer,
  json,
  list,
  map,
  nullable,
  object,
  oneOf,
  ref,
  text,
  type Subject,
} from '../http/notation.ts';

const readiness = { status: oneOf('ok', 'unavailable'), 'obstacles?': list(text), 'warnings?': list(text) };
const probe = { security: [], answers: { 200: answer('Readiness'), 503: answer('Readiness', 'Not ready.') } };

/** Health, metrics, runtime settings and this document. */
export const service: Subject = {
  schemas: {
    Readiness: object(readiness),
    Health: object({
      ...readiness,
      'writable?': boolean,
      'write_obstacles?': list(text),
      'disks?': list(ref('Disk')),
      'replication?': list(ref('ReplicaLag')),
      'nodes?': list(ref('ShardNode')),
      'repair?': nullable(ref('Repair')),
      ...risks,
    }),
    Disk: object({ name: text, free_bytes: nullable(integer), full: boolean }),
    ReplicaLag: object({ id: integer, role: text, up: boolean, lag_entries: nullable(integer) }),
    Setting: object({ value: described(anything, 'As in a config file.'), source: oneOf('file', 'runtime') }),
    Config: object({ settings: map(ref('Setting')) }),
  },
  routes: {
    'GET /health': {
      id: 'getHealth',
      summary: 'Returns the readiness for reads, with details for administrators.',
      security: [{}, { basic: [] }, { sigv4: [] }],
      answers: { 200: answer('Health'), 503: answer('Health', 'Not ready.') },
    },
    'GET /health/live': {
      id: 'checkLive',
      summary: 'Succeeds if the process answers.',
      security: [],
      answers: { 200: answer('Readiness') },
    },
    'GET /health/ready': { id: 'checkReady', summary: 'Succeeds if objects can be read.', ...probe },
    'GET /health/write': { id: 'checkWritable', summary: 'Succeeds if objects can be stored.', ...probe },
    'GET /metrics': {
      id: 'getMetrics',
      // The parameter isn't declared, because it would become the first argument of the generated `getMetrics(options)`.
      summary:
        "Returns the metrics in Prometheus's text format. With ?deprecated=false, old names are left out.",
      security: [{ basic: [] }, { sigv4: [] }, { metricsToken: [] }],
      answers: { 200: { description: 'Success.', content: { 'text/plain': { schema: text } } } },
    },
    'GET /config': {
      id: 'getConfig',
      summary: 'Returns the config keys that can change at run time.',
      answers: { 200: answer('Config') },
    },
    'PUT /config': {
      id: 'setConfig',
      summary: 'Changes config keys for all processes: all of the given ones, or none.',
      body: json(described(map(anything), "Values by table.key. Null returns a key to the file's value.")),
      answers: { 200: answer('Config') },
    },
    'GET /openapi.json': {
      id: 'getOpenapi',
      summary: 'Returns the OpenAPI document.',
      answers: { 200: { description: 'Success.', content: json(map(anything)) } },
    },
  },
};

import type { HostPath } from '../../../backend/minio_disks/host_calls.ts';
import { defineRow } from '../../../backend/state/row.ts';
import { arrayOf, boolean, integer, mapOf, oneOf, optional, text } from '../../../backend/state/fields.ts';
import type { HostList, HostEntry } from './host_list.ts';

const disk = mapOf<HostEntry['disks'][number]>({
  path: text,
  node: integer,
  port: integer,
  state: oneOf(['reserved', 'member', 'removed']),
});
const replica = mapOf<HostEntry['replicas'][number]>({
  id: integer,
  port: integer,
  raftPort: integer,
  node: integer,
  beside: optional(integer),
});

export const hostListRow = defineRow<HostList>({
  key: 'server-hosts',
  kind: 'hosts of s3d server',
  version: 1,
  fields: {
    version: integer,
    count: integer,
    code: mapOf<HostList['code']>({ data: integer, parity: integer }),
    hadMounts: boolean,
    hosts: arrayOf(
      mapOf<HostEntry>({ host: text, port: integer, disks: arrayOf(disk), replicas: arrayOf(replica) }),
    ),
    minioDisks: optional(arrayOf(mapOf<HostPath>({ host: text, path: text }))),
  },
});

import { arrayOf, bytes, integer, listOf, number, optional, text } from '../state/fields.ts';
import { defineRow, type ValueOf } from '../state/row.ts';

export const remoteRows = defineRow({
  key: 'remote/',
  kind: 'remote',
  version: 1,
  fields: {
    /** Scheme, host and port. */
    endpoint: text,
    region: text,
    accessKeyId: text,
    /** Trusted authorities as PEM. Undefined for those of the system. */
    ca: optional(text),
    /** Limit for the background transfers of all gateways. Undefined for none. */
    bytesPerSecond: optional(integer),
    sealedSecret: bytes,
  },
});

export type RemoteRow = ValueOf<typeof remoteRows>;

/** What administrators may see of a remote. */
export type RemoteSettings = Omit<RemoteRow, 'sealedSecret'>;

/** The processes that use a remote's bandwidth, each with the store's time at which it last said so. */
export const sharerRows = defineRow({
  key: 'remote-bandwidth/',
  kind: 'remote bandwidth',
  version: 1,
  fields: { sharers: arrayOf(listOf({ id: text, atMs: number })) },
});

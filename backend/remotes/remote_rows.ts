import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { bytes, integer, optional, text } from '../state/fields.ts';
import { stateKey } from '../state/keys.ts';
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

/** A process that uses a remote's bandwidth, and the store's time at which it last said so. */
type Sharer = readonly [id: string, atMs: number];

export function sharersKey(name: string): Buffer {
  return stateKey('remote-bandwidth/', name);
}

export function encodeSharers(sharers: readonly Sharer[]): Uint8Array {
  return encodeRecord(1, { sharers });
}

export function decodeSharers(bytes: Uint8Array): Sharer[] {
  const fields = decodeRecord(bytes, { kind: 'remote bandwidth', newest: 1 });
  return fields.lists('sharers', (sharer) => [sharer.text(), sharer.number()]);
}

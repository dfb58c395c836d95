import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';

/** What administrators may see of a remote. */
export interface RemoteSettings {
  /** Scheme, host and port. */
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  /** Trusted authorities as PEM. Undefined for those of the system. */
  readonly ca: string | undefined;
  /** Limit for the background transfers of all gateways. Undefined for none. */
  readonly bytesPerSecond: number | undefined;
}

export interface RemoteRow extends RemoteSettings {
  readonly sealedSecret: Uint8Array;
}

export const remotePrefix = 'remote/';

export function remoteKey(name: string): Buffer {
  return Buffer.from(remotePrefix + name);
}

export function encodeRemote(row: RemoteRow): Uint8Array {
  const { endpoint, region, accessKeyId, ca, bytesPerSecond, sealedSecret } = row;
  return encodeRecord(1, { endpoint, region, accessKeyId, ca, bytesPerSecond, sealedSecret });
}

export function decodeRemote(bytes: Uint8Array): RemoteRow {
  const fields = decodeRecord(bytes, { kind: 'remote', newest: 1 });
  return {
    endpoint: fields.text('endpoint'),
    region: fields.text('region'),
    accessKeyId: fields.text('accessKeyId'),
    ca: fields.optionalText('ca'),
    bytesPerSecond: fields.optionalInteger('bytesPerSecond'),
    sealedSecret: fields.bytes('sealedSecret'),
  };
}

/** A process that uses a remote's bandwidth, and the store's time at which it last said so. */
type Sharer = readonly [id: string, atMs: number];

export function sharersKey(name: string): Buffer {
  return Buffer.from(`remote-bandwidth/${name}`);
}

export function encodeSharers(sharers: readonly Sharer[]): Uint8Array {
  return encodeRecord(1, { sharers });
}

export function decodeSharers(bytes: Uint8Array): Sharer[] {
  const fields = decodeRecord(bytes, { kind: 'remote bandwidth', newest: 1 });
  return fields.lists('sharers', (sharer) => [sharer.text(), sharer.number()]);
}

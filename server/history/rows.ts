/**
 * The rows of the history; FORMAT.md describes them. They are in table `state`, because a restore refuses a database in
 * which any other table has rows.
 */
import { z } from 'zod';
import { eventTarget } from '../../admin/history/api.ts';
import { capacityIntervalMs, startOf } from '../../admin/history/source.ts';
import type { Capacity, GatewayReport, TrafficRow } from '../../admin/history/source.ts';
import { jobFields } from '../../admin/jobs/api.ts';
import type { KeyStart } from '../../backend/state/keys.ts';
import type { Row } from '../../backend/state/state_rows.ts';
import {
  CorruptRecordError,
  decodeRecord,
  encodeRecord,
  type RecordFields,
} from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';

const version = 1;
export const trafficPrefix: KeyStart = 'history/traffic/';
export const capacityPrefix: KeyStart = 'history/capacity/';
export const reportPrefix: KeyStart = 'history/gateway/';
/** Keys count the seconds down from this, so that a scan that reaches its limit has the newest rows. */
const lastSecond = 99_999_999_999;

const jobList = z.array(z.object(jobFields));
const targetList = z.array(eventTarget);

/** Returns the text with which the keys of this time begin. Those of earlier times sort after it. */
export function timeKey(prefix: string, timeMs: number): Buffer {
  // A time before 1970, as an unset clock computes it, would have twelve digits and sort before all others.
  const second = Math.max(0, Math.floor(timeMs / 1000));
  return Buffer.from(prefix + String(lastSecond - second).padStart(11, '0'));
}

export function encodeTraffic({ row, id }: { readonly row: TrafficRow; readonly id: string }): Row {
  const { startMs, gateway, traffic } = row;
  const latencyMs = Object.entries(traffic.latencyMs).map(([bound, count]) => [Number(bound), count]);
  return {
    key: Buffer.concat([timeKey(trafficPrefix, startMs), Buffer.from(`/${id}`)]),
    value: encodeRecord(version, { startMs, gateway, ...traffic, latencyMs }),
  };
}

export function decodeTraffic({ value }: Row): TrafficRow | undefined {
  return decoded(value, (fields) => ({
    startMs: fields.integer('startMs'),
    gateway: fields.text('gateway'),
    traffic: {
      requests: fields.integer('requests'),
      clientErrors: fields.integer('clientErrors'),
      serverErrors: fields.integer('serverErrors'),
      receivedBytes: fields.integer('receivedBytes'),
      sentBytes: fields.integer('sentBytes'),
      latencyMs: Object.fromEntries(
        fields.lists('latencyMs', (one) => [one.number(), one.number()] as const),
      ),
    },
  }));
}

export function capacityKey(timeMs: number): Buffer {
  return timeKey(capacityPrefix, startOf(timeMs, capacityIntervalMs));
}

export function encodeCapacity(capacity: Capacity): Row {
  return { key: capacityKey(capacity.atMs), value: encodeRecord(version, { ...capacity }) };
}

export function decodeCapacity({ value }: Pick<Row, 'value'>): Capacity | undefined {
  return decoded(value, (fields) => {
    const bytes = (name: string): number | null => (fields.has(name) ? fields.integer(name) : null);
    return {
      atMs: fields.integer('atMs'),
      storedBytes: bytes('storedBytes'),
      usedBytes: bytes('usedBytes'),
      freeBytes: bytes('freeBytes'),
    };
  });
}

export function reportKey({ name }: GatewayReport): Buffer {
  return Buffer.from(reportPrefix + name);
}

export function encodeReport(report: GatewayReport): Row {
  return { key: reportKey(report), value: encodeRecord(version, { ...report }) };
}

export function decodeReport({ value }: Row): GatewayReport | undefined {
  return decoded(value, (fields) => ({
    name: fields.text('name'),
    adminUrl: fields.text('adminUrl'),
    servesS3: fields.boolean('servesS3'),
    ...given({
      format: fields.optionalInteger('format'),
      relayUrl: fields.has('relayUrl') ? fields.text('relayUrl') : undefined,
    }),
    atMs: fields.integer('atMs'),
    // A later version may know more states of jobs. The gateway is then listed without its jobs.
    jobs: jobList.safeParse(fields.optionalArray('jobs')).data ?? [],
    eventTargets: targetList.safeParse(fields.optionalArray('eventTargets')).data ?? [],
  }));
}

function decoded<T>(value: Uint8Array, read: (fields: RecordFields) => T): T | undefined {
  try {
    return read(decodeRecord(value, { kind: 'history', newest: version }));
  } catch (error) {
    // A row of a later version leaves a gap, and must not hide the others.
    if (error instanceof CorruptRecordError) return undefined;
    throw error;
  }
}

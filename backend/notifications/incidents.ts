import { integer, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow, type StateRow } from '../state/row.ts';

/**
 * - `dropped`: events were lost, because their destination was down, slow, paused or removed.
 * - `excess`: events were lost that only their accounts had caused: those of reads beside a working destination, or
 *   refused ones while others were delivered.
 * - `refusing`: a destination has refused the events of several accounts, and has confirmed none in between.
 */
const incidentKinds = ['dropped', 'excess', 'refusing'] as const;
export type IncidentKind = (typeof incidentKinds)[number];

interface Incident {
  readonly destination: string;
  readonly atMs: number;
}

const incidents = defineRow<Incident>({
  key: 'notify:incident:',
  kind: 'incident of events',
  version: 1,
  fields: { destination: text, atMs: integer },
});

/** Returns the row with the last incident of a kind. It is in the metadata, so all gateways know it, also after a restart. */
export function incidentRow(kind: IncidentKind): StateRow<Incident> {
  return incidents.at(kind);
}

export async function readIncidents(
  state: Pick<GlobalState, 'get'>,
): Promise<Record<IncidentKind, Incident | undefined>> {
  const [dropped, excess, refusing] = await Promise.all(
    incidentKinds.map((kind) => incidentRow(kind).read(state)),
  );
  return { dropped, excess, refusing };
}

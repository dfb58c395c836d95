import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { DiskChange, DiskChangeList } from '../../admin/cluster/api.ts';
import { hasCode } from '../api/http.ts';
import { Form } from '../ui/dialog.tsx';
import { useJson } from '../ui/hooks.ts';
import { Alert, Name, Sentence } from '../ui/parts.tsx';
import type { ChangeProps } from './manage_dialog.tsx';

/** Adds one of the disks that the configs of the hosts offer. */
export function OfferedDisks({ session, onDone }: ChangeProps): VNode {
  const { value, error } = useJson<DiskChangeList>(session, '/disks/changes');
  const [isShared, setIsShared] = useState(false);
  const offers = value?.offers ?? [];
  if (offers.length === 0) return <Alert message={error} />;
  const submit = async (field: (name: string) => string): Promise<void> => {
    const { node, path } = offers[Number(field('offer'))] ?? {};
    const body = { node, path, system_disk: field('system') !== '' };
    const added = await session.post<DiskChange>('/disks/add', body).catch((refusal: unknown) => {
      if (hasCode(refusal, 'system_disk')) setIsShared(true);
      throw refusal;
    });
    onDone(
      [
        `${added.path} is in service as node ${added.node}. It gets its share of the shards by itself.`,
        ...(added.port === undefined
          ? []
          : [`The other hosts must reach its port ${added.port}, by UDP and TCP.`]),
        ...added.warnings.map((warning) => `Warning: ${warning}.`),
      ].join(' '),
    );
  };
  return (
    <>
      <Form verb="Add this disk" onSubmit={submit}>
        <label>
          Disk that its host offers
          <select name="offer" onChange={() => setIsShared(false)}>
            {offers.map(({ host, path }, at) => (
              <option value={at}>
                {path} on {host}
              </option>
            ))}
          </select>
        </label>
        {isShared && (
          <label>
            <input type="checkbox" name="system" />
            This folder belongs on that disk, and may fill it
          </label>
        )}
      </Form>
      <h3>Another disk</h3>
    </>
  );
}

/** Names the disks that are being removed, which must stay mounted. */
export function Removals({ session }: Pick<ChangeProps, 'session'>): VNode {
  const { value, error } = useJson<DiskChangeList>(session, '/disks/changes', 3000);
  return (
    <>
      {error !== undefined && <p class="notice quiet">It is unknown whether a disk is being removed.</p>}
      {value?.removals.map(({ host, path, obstacle }) => (
        <div class="notice warn">
          <Name text={path} /> on <Name text={host} /> is being removed. Keep it mounted until this notice is
          gone.
          {obstacle !== undefined && <Sentence class="quiet" text={obstacle} />}
        </div>
      ))}
    </>
  );
}

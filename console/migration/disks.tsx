import type { VNode } from 'preact';
import type { MinioDisksView } from '../../admin/migration/api.ts';
import { Card, Sentence } from '../ui/parts.tsx';
import { Notes } from './notes.tsx';

/** The `remote` of a migration from the disks of a stopped MinIO. */
export const disksRemote = 'minio:disks';

/** The server's warnings also appear in the health, where they point to the command that shows what this page shows. */
const pointer = /; see 's3d admin migrate status'$/;

/** Shows what is wrong with a move from MinIO's disks, and what is left to do. */
export function MinioDisks({ view }: { readonly view: MinioDisksView }): VNode {
  const { warnings, steps, notes } = view;
  return (
    <Card title="MinIO's disks" hint="MinIO must stay stopped. Its files remain until you free them.">
      {warnings.map((warning) => (
        <Sentence class="notice warn" text={warning.replace(pointer, '')} />
      ))}
      {steps.length > 0 && (
        <ul class="problems move-steps" aria-label="Left to do">
          {steps.map(({ problem, remedy }) => (
            <li>
              <Sentence text={problem} />
              <Sentence class="quiet" text={remedy} />
            </li>
          ))}
        </ul>
      )}
      <Notes tone="warn" title="Users and policies that are not as in MinIO" lines={notes} />
    </Card>
  );
}

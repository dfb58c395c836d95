import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { AnswerOf } from '../../admin/http/route.ts';
import type { migrations } from '../../admin/migration/api.ts';
import { VersionNotes } from '../remotes/version_notes.tsx';
import { Dialog } from '../ui/dialog.tsx';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { DialogProps } from './steps.tsx';

type Report = AnswerOf<(typeof migrations)['GET /migrations/{bucket}/report']>;

/** Pages through the versions that could not be carried over, or that differ. */
export function ReportDialog({ session, migration: { bucket, state }, onClose }: DialogProps): VNode {
  const [query, setQuery] = useState('');
  const loaded = useJson<Report>(session, `/migrations/${bucket}/report${query}`);
  return (
    <Dialog class="large" title={`Report of ${bucket}`} onClose={onClose}>
      <p>
        These versions could not be carried over, or differed from the source.
        {state !== 'finished' &&
          ' Remove the cause, and verify the bucket: that also copies what is missing.'}
      </p>
      <When loaded={loaded}>
        {({ problems, next_marker: next }) => (
          <>
            <VersionNotes label="Problems" notes={problems} />
            {next !== null && (
              <button onClick={() => setQuery(`?marker=${encodeURIComponent(next)}`)}>Next page</button>
            )}
            {query !== '' && <button onClick={() => setQuery('')}>First page</button>}
          </>
        )}
      </When>
    </Dialog>
  );
}

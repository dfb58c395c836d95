import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { DiskReplacement, FailedDisk, Finding } from '../../admin/cluster/api.ts';
import { hasCode } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Facts, Name, Sentence } from '../ui/parts.tsx';
import { loadFindings } from './attention.tsx';
import { userOf } from './disk_tree.ts';
import { plainly } from './finding_groups.ts';

const watchMs = 1500;

interface Props {
  readonly session: Session;
  readonly disk: FailedDisk;
  readonly onClose: () => void;
}

/** Leads from a failed disk to a store that is whole again. */
export function ReplaceDialog(props: Props): VNode {
  const [done, setDone] = useState<DiskReplacement>();
  return (
    <Dialog title="Replace a disk" class="large" onClose={props.onClose}>
      {done === undefined ? <Swap {...props} onDone={setDone} /> : <Rebuild {...props} done={done} />}
    </Dialog>
  );
}

function Swap({
  session,
  disk,
  onDone,
}: Props & { readonly onDone: (done: DiskReplacement) => void }): VNode {
  const [isOnSystemDisk, setIsOnSystemDisk] = useState(false);
  const submit = async (field: (name: string) => string): Promise<void> => {
    const body = { role: disk.role, id: disk.id, system_disk: field('system') !== '' };
    const done = await session.post<DiskReplacement>('/disks/replace', body).catch((error: unknown) => {
      if (hasCode(error, 'system_disk')) setIsOnSystemDisk(true);
      throw error;
    });
    if (done.marked.length === 0)
      throw new Error(
        done.warnings[0] ??
          `The disk at ${done.path} isn't empty: s3d has used it before. Nothing was changed. If it works, it is used again by itself; otherwise mount an empty one.`,
      );
    onDone(done);
  };
  return (
    <Form verb="Use the new disk" onSubmit={submit}>
      <Facts
        rows={[
          ['Host', disk.host],
          ['Directory', disk.path],
          ['Used by', `${userOf(disk)}, and whatever else s3d keeps on this disk`],
          ['Fault', `${disk.state}: ${plainly(disk.reason)}`],
        ]}
      />
      <ol class="steps">
        <li>
          On <Name text={disk.host} />, take out the disk that has this directory. s3d keeps running.
        </li>
        <li>
          Mount an empty disk where that one was mounted. The user that runs s3d must be able to write to it.
        </li>
        <li>Press the button. s3d fills the new disk from the others, and deletes nothing.</li>
      </ol>
      {isOnSystemDisk && (
        <label>
          <input type="checkbox" name="system" />
          This directory belongs on the system disk, and may fill it
        </label>
      )}
    </Form>
  );
}

function isAboutRebuild({ severity, unknown, problem, commands, failed_disk: disk }: Finding): boolean {
  return (
    severity === 'error' ||
    unknown === true ||
    disk !== undefined ||
    [problem, ...commands].some((text) => text.includes('admin heal'))
  );
}

function Rebuild({ session, done, onClose }: Props & { readonly done: DiskReplacement }): VNode {
  const loaded = useLoaded((signal) => loadFindings(session, signal), [], watchMs);
  const close = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => close.current?.focus(), []);
  return (
    <>
      <p>
        s3d has accepted the new disk at <Name text={done.path} />.
      </p>
      {done.warnings.map((text) => (
        <Sentence class="notice warn" text={text} />
      ))}
      <div class="stack" role="status">
        <When loaded={loaded}>
          {({ whole, findings, summary }) =>
            whole ? (
              <div class="notice good">
                <strong>Safe again.</strong> Every object has all its shards.
                {summary !== undefined && <p>{summary}</p>}
              </div>
            ) : (
              <>
                <p class="notice warn">
                  <strong>Rebuilding.</strong> Take no other disk out yet. The work goes on if you close this.
                </p>
                <progress aria-label="Rebuilding" />
                {findings
                  .filter(isAboutRebuild)
                  .slice(0, 5)
                  .map(({ problem, remedy, failed_disk: failed }) => (
                    <Sentence
                      class="quiet grow"
                      text={failed === undefined && remedy !== undefined ? `${problem}; ${remedy}` : problem}
                    />
                  ))}
              </>
            )
          }
        </When>
      </div>
      <button ref={close} type="button" onClick={onClose}>
        Done
      </button>
    </>
  );
}

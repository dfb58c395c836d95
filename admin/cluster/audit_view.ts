import { ownText } from '../../base/files/text_file.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { missedBackup, readBackups } from '../../backend/state/backup_rows.ts';
import { auditReportRow } from '../../backend/state/audit_report.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { acceptedHalt, auditHaltedKey } from '../../backend/state/lineage.ts';
import { reasonOfOutdated } from '../../s3db/backup/restore.ts';
import { movedRow, movesNeedBackup } from '../../backend/state/moved_row.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { AuditView } from './cluster_view.ts';

/** Timeout in milliseconds for each database read. It is short, because health checks wait for these reads. */
const readMs = 2000;

/** Reads the state and the last report of the orphan audit from the database. */
export async function viewAudit(state: GlobalState): Promise<AuditView> {
  const [halted, report] = await Promise.all([
    state.get('state', auditHaltedKey, { deadlineMs: readMs }),
    auditReportRow.read(state, { deadlineMs: readMs }),
  ]);
  const reason = halted === undefined ? {} : { reason: reasonOf(halted) };
  if (report === undefined) {
    return { halted: halted !== undefined, ...reason, orphans: 0, deleted: 0, awaitingApproval: [] };
  }
  const { finishedMs, orphans, deleted, awaitingApproval } = report;
  return { halted: halted !== undefined, ...reason, finishedMs, orphans, deleted, awaitingApproval };
}

/**
 * Returns a warning for each decision that the operator must make about orphans: shards on nodes or, if `hasNodes` is
 * false, files in the content directory.
 */
export function auditWarnings(
  audit: Pick<AuditView, 'halted' | 'reason' | 'awaitingApproval'>,
  options: { readonly hasNodes: boolean },
): string[] {
  if (audit.halted) {
    return [
      `nothing is deleted: ${audit.reason ?? 'the audit was halted'}; if no newer metadata is left, or you don't want it, run 's3d admin audit resume'`,
    ];
  }
  return audit.awaitingApproval.map(({ node, orphans, shards }) => {
    const [place, things] = options.hasNodes
      ? [`node ${node}`, 'shards']
      : ['the content directory', 'files'];
    return `${place}: ${orphans} of ${shards} ${things} are named by no metadata; look why, then 's3d admin audit approve' deletes them`;
  });
}

/**
 * Reads all warnings for the operator: those of the orphan audit and metadata backups that
 * are overdue or that transitions wait for.
 */
export async function readWarnings(
  state: GlobalState,
  options: { readonly hasNodes: boolean },
): Promise<string[]> {
  const audit = readable('the result of the orphan audit', async () =>
    auditWarnings(await viewAudit(state), options),
  );
  const backups = readable('the time of the last metadata backup', async () => {
    const [made, moved] = await Promise.all([
      readBackups(state),
      movedRow.read(state, { deadlineMs: readMs }),
    ]);
    const missed = missedBackup(made, state.timeMs() ?? Date.now());
    const isAwaited = moved?.isFull === true && moved.backupMs === made.at(-1)?.createdMs;
    return [...(missed === undefined ? [] : [missed]), ...(isAwaited ? [movesNeedBackup] : [])];
  });
  return [...(await audit), ...(await backups)];
}

/** Returns a warning instead of an error, so that a health check still answers if the database can't be read. */
async function readable(what: string, read: () => Promise<string[]>): Promise<string[]> {
  try {
    return await read();
  } catch (error) {
    return [`${what} can't be read: ${messageOf(error)}`];
  }
}

/**
 * Refuses to approve the deletion of orphans while the audit is halted. A halted audit doesn't look for orphans, so the
 * operator can't have seen what would be deleted.
 * @throws ControlRefusedError
 */
export async function refuseWhileHalted(state: GlobalState): Promise<void> {
  const { halted, reason = 'the audit was halted' } = await viewAudit(state);
  if (!halted) return;
  throw new ControlRefusedError(
    'audit_halted',
    `there is nothing to approve while the audit is halted: ${reason}; run 's3d admin audit resume', then see 'status'`,
  );
}

function reasonOf(value: Uint8Array): string {
  const text = reasonOfOutdated(value) ?? ownText(value);
  if (text === acceptedHalt) return 'an older state of the metadata was accepted';
  // After a restore or a recovery, the row holds a text that begins with `restored`. Otherwise it holds the reason.
  return text.startsWith('restored')
    ? 'the metadata was restored from a backup, or recovered from one replica'
    : text;
}

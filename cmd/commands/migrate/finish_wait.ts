import type { Migration } from '../../../admin/migration/api.ts';
import { disksRemote } from '../../../backend/remotes/remote.ts';
import { shellQuote } from '../../../base/text/shell_quote.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { follow, type WorkState } from '../../cli/follow.ts';
import { finishBucket } from './finish_bucket.ts';
import { ProgressLine } from './progress_line.ts';
import type { Selection } from './selection.ts';
import { printStatus } from './status.ts';

/** For each bucket. A source that keeps changing would otherwise be verified for ever. */
const maxVerifications = 3;
/** Nobody watches this command for hours, so it should outlast the reboot of a server. */
const silenceMs = 15 * 60_000;

/** `s3d admin migrate finish -wait`. */
export async function finishWhenVerified(call: Call, selection: Selection): Promise<number> {
  const before = await selection.read();
  if (selection.waiting.length === 0 && before.length === 0) await selection.required();
  warnEarly(call, { before, waiting: selection.waiting });
  const finisher = new Finisher(call, { selection, before });
  const interrupted = await follow(call.output, {
    again: commandOf(call),
    silenceMs,
    read: (signal) => finisher.advance(signal),
  });
  if (interrupted !== undefined) {
    call.output.warn('no further bucket is finished until you run it');
    return interrupted;
  }
  printStatus(call, finisher.migrations, selection.disks);
  return finisher.conclude() ? exitCodes.ok : exitCodes.failure;
}

/** Names what may fail the command, before it waits for hours. */
function warnEarly(
  call: Call,
  { before, waiting }: { readonly before: readonly Migration[]; readonly waiting: readonly string[] },
): void {
  for (const bucket of waiting)
    call.output.warn(`${bucket} could not move in; 's3d admin migrate status' says why`);
  for (const { bucket, has_lifecycle, state } of call.has('lifecycle') ? [] : before)
    if (has_lifecycle && state !== 'verified')
      call.output.warn(
        `${bucket} has lifecycle rules, and stays unfinished if they would delete something at once; ` +
          'to choose now, repeat this with -lifecycle start or -lifecycle drop',
      );
}

function commandOf(call: Call): string {
  const flags = ['bucket', 'lifecycle'].flatMap((flag) =>
    call.list(flag).flatMap((one) => [`-${flag}`, one]),
  );
  return ['s3d admin migrate finish', ...[...call.args, ...flags].map(shellQuote), '-wait'].join(' ');
}

/** What the command knows about a bucket beyond the server's state. */
interface Course {
  verifications: number;
  /** Whether the state `different` is from before the command. Its causes may be gone. */
  hasOldResult: boolean;
  /** The server's answer to the last order, if it was refused. */
  refusal?: string | undefined;
  /** Why the command has given the bucket up. */
  obstacle?: string;
  /** It stays set if clients delete the bucket afterwards. */
  isFinished?: boolean;
}

/** Leads each bucket to its finish by itself, so that one that fails or takes long holds up no other. */
class Finisher {
  readonly #call: Call;
  readonly #selection: Selection;
  readonly #line: ProgressLine;
  /** A migration that somebody starts later is not among them, because the command's choices were not meant for it. */
  readonly #courses = new Map<string, Course>();
  /** As last seen. */
  migrations: Migration[] = [];

  constructor(call: Call, { selection, before }: { selection: Selection; before: readonly Migration[] }) {
    this.#call = call;
    this.#selection = selection;
    this.#line = new ProgressLine(call.output);
    for (const bucket of selection.waiting)
      this.#courses.set(bucket, { verifications: 0, hasOldResult: false });
    for (const { bucket, state } of before)
      this.#courses.set(bucket, { verifications: 0, hasOldResult: state === 'different' });
  }

  /** Gives the orders that are due. It goes by the server's state, so it can be repeated after a lost answer. */
  async advance(signal: AbortSignal): Promise<WorkState> {
    // If nothing is left to wait for, a second round usually finds the end.
    const state = (await this.#round(signal)) ?? (await this.#round(signal));
    return state ?? { stage: 'running', text: 'finishing' };
  }

  /** Returns undefined if buckets are open, but none is being copied or verified. */
  async #round(signal: AbortSignal): Promise<WorkState | undefined> {
    this.migrations = (await this.#selection.read()).filter(({ bucket }) => this.#courses.has(bucket));
    let isOpen = false;
    for (const migration of this.migrations) {
      const course = this.#courses.get(migration.bucket);
      if (course === undefined) continue;
      course.isFinished ||= migration.state === 'finished';
      if (course.isFinished || course.obstacle !== undefined || migration.paused) continue;
      isOpen = true;
      if (signal.aborted) break;
      try {
        await this.#step({ migration, course }, signal);
      } catch (error) {
        if (!(error instanceof UsageError && error.kind === 'refused')) throw error;
        course.refusal = error.message;
      }
    }
    if (!isOpen) return { stage: 'done', text: '' };
    const state = this.#line.of(this.migrations);
    return state.stage === 'done' ? undefined : state;
  }

  /** Says why each unfinished bucket is so, and returns whether all are finished. */
  conclude(): boolean {
    const seen = new Set(this.migrations.map(({ bucket }) => bucket));
    const open = [...this.#courses].filter(([, { isFinished }]) => isFinished !== true);
    for (const [bucket, { obstacle }] of open) {
      const reason = seen.has(bucket)
        ? (obstacle ?? "it is paused; run 's3d admin migrate resume', and repeat this")
        : "it could not move in from MinIO's disks";
      this.#call.output.warn(`${bucket} is not finished: ${reason}`);
    }
    return open.length === 0;
  }

  async #step(subject: Subject, signal: AbortSignal): Promise<void> {
    const { migration, course } = subject;
    const { bucket, state, remote, error } = migration;
    // A refusal counts only with the next state, which shows whether somebody else has steered the bucket meanwhile.
    const { refusal } = course;
    const { warnings = [] } = this.#selection.disks ?? {};
    // Only the operator can end this. The warning is always current, while the error may be an old one.
    if (warnings.some(isAboutOlderMetadata) && error?.includes("freed on MinIO's disks") === true)
      this.#giveUp(subject, error);
    else if (state === 'copying' || state === 'verifying') {
      course.hasOldResult = false;
      course.refusal = undefined;
    } else if (refusal !== undefined && !/verify it again/i.test(refusal)) this.#giveUp(subject, refusal);
    else if (state === 'different' && !course.hasOldResult)
      this.#giveUp(subject, `it differs from its source; read 's3d admin migrate report -bucket ${bucket}'`);
    // A running MinIO leaves a trace only once a minute, so the server would accept a quick verification.
    else if (remote === disksRemote && warnings.some(isAboutRunningMinio))
      this.#giveUp(subject, 'MinIO is running on its disks; stop it, and repeat this');
    else if (state !== 'verified' || refusal !== undefined) await this.#verify(subject);
    else if (await finishBucket(this.#call, { ...migration, client: this.#selection.client, signal }))
      this.#call.output.note(`${bucket}: finished`);
    else if (!signal.aborted)
      course.obstacle = 'its lifecycle rules need -lifecycle start or -lifecycle drop';
  }

  async #verify(subject: Subject): Promise<void> {
    const { migration, course } = subject;
    const { bucket } = migration;
    if (course.verifications >= maxVerifications) {
      const reason = `its source still changes after ${maxVerifications} verifications`;
      this.#giveUp(subject, course.refusal === undefined ? reason : `${reason}: ${course.refusal}`);
      return;
    }
    if (course.refusal !== undefined)
      this.#call.output.note(`${bucket} is verified again: ${course.refusal}`);
    const started = await this.#selection.client.call('POST /migrations/{bucket}/verify', {
      path: { bucket },
    });
    this.migrations = this.migrations.map((one) => (one === migration ? started : one));
    course.verifications += 1;
    course.hasOldResult = false;
    course.refusal = undefined;
  }

  #giveUp({ migration, course }: Subject, obstacle: string): void {
    course.obstacle = obstacle;
    // The conclusion may be hours away.
    if (this.migrations.some(({ state }) => state === 'copying' || state === 'verifying'))
      this.#call.output.warn(`${migration.bucket} stays unfinished: ${obstacle}`);
  }
}

interface Subject {
  readonly migration: Migration;
  readonly course: Course;
}

function isAboutRunningMinio(warning: string): boolean {
  return warning.startsWith('MinIO is running');
}

function isAboutOlderMetadata(warning: string): boolean {
  return warning.startsWith('the metadata is from before');
}

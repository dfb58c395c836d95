import { isDotSegment } from './path_names.ts';

/** A refused change, with a message for the administrator. */
export class UserRefusedError extends Error {
  override readonly name = 'UserRefusedError';
  readonly code:
    | 'AlreadyExists'
    | 'InvalidArgument'
    | 'MalformedPolicy'
    | 'LimitExceeded'
    | 'DeleteConflict'
    | 'NoSuchEntity'
    | 'NoSuchUser'
    | 'NoSuchKey'
    | 'TooManyKeys'
    | 'Expired'
    | 'TooLarge'
    | 'Busy';
  constructor(code: UserRefusedError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

const maxProblemsShown = 10;

/** Joins the first few problems into one line. Only these are passed to `describe`. */
export function listProblems<T>(problems: readonly T[], describe: (problem: T) => string = String): string {
  const more = problems.length - maxProblemsShown;
  const shown = problems.slice(0, maxProblemsShown).map((problem) => describe(problem));
  return [...shown, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/**
 * Checks the name of a user that doesn't exist yet. Earlier versions accepted these names, so stored users may have them.
 * @throws UserRefusedError InvalidArgument
 */
export function checkNewName(name: string): void {
  if (!isDotSegment(name)) return;
  throw new UserRefusedError('InvalidArgument', `a user can't be named '${name}'; choose another name`);
}

/** Limits for one user. All its keys are in its row, which a gateway reads whenever it looks one of them up. */
export const maxKeys = { plain: 4, service: 100 } as const;

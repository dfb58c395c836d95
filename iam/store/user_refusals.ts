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

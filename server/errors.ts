/**
 * The process can't start or continue because of something that the operator must correct, or wait for. The message says
 * in one line what is wrong and how to correct it. Give it its cause, which tells whether the fault may pass.
 */
export class UsageError extends Error {
  override readonly name = 'UsageError';
  readonly kind: FailureKind;

  constructor(message: string, options: ErrorOptions & { readonly kind?: FailureKind } = {}) {
    super(message, options);
    this.kind = options.kind ?? 'config';
  }
}

/**
 * Exit codes, which follow sysexits.h. Scripts rely on `config` for every `UsageError` of a command, so its kind selects
 * the code only on request. A server has its own rule: `exitCodeOfServer`.
 */
export const exitCodes = {
  ok: 0,
  /** Failure while running: of a disk, a port or a required peer. */
  failure: 1,
  /** Wrong flags or arguments. */
  usage: 64,
  /** The store refused the request as invalid, or as impossible in its current state. */
  refused: 65,
  not_found: 66,
  unreachable: 69,
  /** The store answers, but can't do the work now. Or a server lacks something that may come by itself. */
  unavailable: 75,
  /** The access key is wrong or lacks the right. */
  denied: 77,
  /** Wrong configuration. */
  config: 78,
} as const;

export type FailureKind = Exclude<keyof typeof exitCodes, 'ok'>;

/** Returns the kind of failure that an HTTP status of 400 or more stands for. */
export function kindOfStatus(status: number): FailureKind {
  if (status === 401 || status === 403) return 'denied';
  if (status === 404) return 'not_found';
  if (status === 429 || (status >= 502 && status <= 504)) return 'unavailable';
  return status < 500 || status === 501 ? 'refused' : 'failure';
}

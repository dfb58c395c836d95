/** A refused login. The message may be shown to anybody: it has no secret, and nothing that a server answered. */
export class ProviderError extends Error {
  override readonly name = 'ProviderError';
  readonly code:
    | 'NoSuchProvider'
    | 'InvalidToken'
    | 'ExpiredToken'
    | 'WrongPassword'
    /** The person is known, but the config gives them no rights. */
    | 'NoRights'
    | 'Throttled'
    | 'Unavailable';
  /** For `Throttled`: time until the next attempt. */
  readonly waitMs: number;

  constructor(code: ProviderError['code'], message: string, waitMs = 0) {
    super(message);
    this.code = code;
    this.waitMs = waitMs;
  }
}

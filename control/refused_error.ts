/** A refused change. Nothing was changed. */
export class ControlRefusedError extends Error {
  override readonly name = 'ControlRefusedError';
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

export function invalid(message: string): ControlRefusedError {
  return new ControlRefusedError('InvalidArgument', message);
}

import { UsageError } from '../errors.ts';

/** Problem with a certificate, a key or the cluster secret. */
type CertificateErrorCode =
  | 'expired'
  | 'exposed'
  | 'key-mismatch'
  | 'malformed'
  | 'missing'
  | 'not-yet-valid'
  | 'unreadable'
  | 'unwritable'
  | 'wrong-authority'
  | 'wrong-name';

/** A file that identifies this host or the cluster can't be used. The message names the file and says what to do. */
export class CertificateError extends UsageError {
  readonly code: CertificateErrorCode;
  readonly file: string;
  constructor(
    code: CertificateErrorCode,
    file: string,
    problem: string | { readonly text: string; readonly cause: unknown },
  ) {
    const { text, ...options } = typeof problem === 'string' ? { text: problem } : problem;
    super(`${file}: ${text}`, options);
    this.code = code;
    this.file = file;
  }
}

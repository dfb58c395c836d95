/**
 * Node.js loads this before a real `s3d` (`--import`). It shifts the wall clock of the process by
 * `S3D_TEST_CLOCK_OFFSET_MS`. Timers and the monotonic clock don't change.
 */
const offsetMs = Number(process.env['S3D_TEST_CLOCK_OFFSET_MS'] ?? 0);
const RealDate = Date;

class ShiftedDate extends RealDate {
  constructor(...given: [] | [number | string | Date]) {
    super(given.length === 0 ? ShiftedDate.now() : given[0]);
  }

  static override now(): number {
    return RealDate.now() + offsetMs;
  }
}

globalThis.Date = ShiftedDate as DateConstructor;

import { hasArgon2 } from '../../../server/recovery_file/slots.ts';

/** Returns the lines that hand a new recovery key to the operator. */
export function keyLines(recoveryKey: string): string[] {
  return [
    `Recovery key: ${recoveryKey}`,
    "It is shown only now. Keep it private, and away from the store: with it and the disks, 's3d recover' brings the store back.",
  ];
}

export function recoveryKeyLines(recoveryKey: string): string[] {
  return [
    ...keyLines(recoveryKey),
    hasArgon2()
      ? "The config's secret access key works in its place, until you change that."
      : "The config's secret access key doesn't work in its place, because that needs Node.js 24.7 or newer.",
  ];
}

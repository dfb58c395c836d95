/** Returns the lines that hand a new recovery key to the operator. */
export function keyLines(recoveryKey: string): string[] {
  return [
    `Recovery key: ${recoveryKey}`,
    "It is shown only now. Keep it private, and away from the store: with it and the disks, 's3d recover' brings the store back.",
  ];
}

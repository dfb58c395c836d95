/** Names and shapes that the routes share with the process. The console's types need them, so nothing here may need Node. */

export const groupings = ['operation', 'bucket', 'key', 'access-key', 'client'] as const;
export type Grouping = (typeof groupings)[number];

/** From the lowest to the highest. */
export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof logLevels)[number];

/** `events` are all lines but those of S3 requests. */
export const logParts = ['all', 'events', 'audit'] as const;
export type LogPart = (typeof logParts)[number];

/** A line of the log. */
export interface LogEntry {
  readonly level: string;
  readonly time: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** The facts of a service definition, as the files in `samples/` hold them. */
import { readFileSync } from 'node:fs';
import { parse } from 'smol-toml';
import { z } from 'zod';

/** A list, or words with single spaces between them. */
const words = z.union([z.array(z.string()), z.string().transform((text) => text.split(' '))]);
const texts = z.record(z.string(), z.string()).default({});

export const setupSchema = z.strictObject({
  /** Repository on GitHub, path and commit. */
  source: z.string(),
  /** The image that ours replaces. */
  image: z.string().default(''),
  /** The user of that image, who owns MinIO's files unless `user` is set. */
  image_user: z.string().default('0:0'),
  /** Where that image keeps its data if it gets no command. */
  image_folder: z.string().default('/bitnami/minio/data'),
  /** For a unit of systemd: the path at which our executable replaces MinIO's. */
  executable: z.string().optional(),
  entrypoint: words.optional(),
  command: words.default([]),
  /** `UID` or `UID:GID`. */
  user: z.string().optional(),
  read_only: z.boolean().default(false),
  env: texts,
  /** For each path, `named`, or the `UID:GID MODE` of a folder of the host. */
  volumes: texts,
  /** Content of mounted files, by their paths. */
  files: texts,
  /** Each name gets a container. */
  hosts: z.array(z.string()).default(['minio']),
  port: z.number().default(9000),
  /** Docker's health check, with a script for `sh`, and times in seconds. */
  health: z
    .strictObject({
      test: z.string(),
      interval: z.number().default(30),
      timeout: z.number().default(30),
      retries: z.number().default(3),
      start_period: z.number().default(0),
    })
    .optional(),
  /** A wait outside the container: for a text in the log, for status 200 at a path, or else for the port. */
  wait: z
    .strictObject({
      seconds: z.number(),
      log: z.string().optional(),
      stream: z.enum(['stdout', 'stderr']).optional(),
      path: z.string().optional(),
    })
    .optional(),
  /** Script that runs in the server's container as soon as that exists. All scripts run with `sh -e`. */
  post_start: z.string().optional(),
  /** Script that runs in the server's container when that is healthy. */
  inside: z.string().optional(),
  /** Script of a second container with the same image, and so with our mc. */
  init: z.string().optional(),
  /** Script of a container with MinIO's mc. */
  sidecar: z.string().optional(),
  app: z.strictObject({
    /** `KEY:SECRET`. */
    key: z.string(),
    /** Whether the setup relies on this key without setting it. */
    default_key: z.boolean().default(false),
    /** A bucket that the setup makes. Without one, the application makes its own. */
    bucket: z.string().optional(),
    prefix: z.string().default(''),
    region: z.string().default('us-east-1'),
    /** Whether the bucket is part of the host's name. */
    hosted: z.boolean().default(false),
    /** Whether everybody may read its objects. */
    public: z.boolean().default(false),
    /** Whether each start deletes its objects. */
    emptied: z.boolean().default(false),
  }),
  /** A known failure, with a part of the error on new volumes, on MinIO's, or both. */
  fails: z
    .strictObject({ reason: z.string(), new: z.string().optional(), switched: z.string().optional() })
    .optional(),
});

export type Setup = z.infer<typeof setupSchema>;

export function readSample(file: string): Record<string, Setup> {
  return z.record(z.string(), setupSchema).parse(parse(readFileSync(file, 'utf8')));
}

/** Returns the time from the start after which the setup counts as failed. One that waits for nothing gets a minute. */
export function deadlineSeconds({ health, wait }: Setup): number {
  if (health === undefined) return wait?.seconds ?? 60;
  const { test, interval, timeout, retries, start_period: grace } = health;
  // `mc ready` waits until Docker ends it. Other checks fail at once while the port is closed.
  const each = interval + (/\bmc ready\b/.test(test) ? timeout : 0);
  // The first failure that counts may come just when the start period ends.
  return Math.max(grace - interval, 0) + retries * each;
}

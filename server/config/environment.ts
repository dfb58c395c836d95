export type Environment = Readonly<Record<string, string | undefined>>;

/** Value of an environment variable or flag, and the name under which it was found. */
export interface Setting {
  readonly name: string;
  readonly value: string;
}

/**
 * Reads the environment variable `S3D_NAME`. If it isn't set or empty, reads `NAME`, which earlier versions used. Other
 * programs use some of those names too, such as `HOST` and `PORT`.
 */
export function readEnvironment(env: Environment, name: string): Setting | undefined {
  for (const candidate of [`S3D_${name}`, name]) {
    const value = env[candidate];
    if (value === undefined || value === '') continue;
    // npm sets NODE=/path/to/node for the scripts that it runs. That is not a shard node.
    if (candidate === 'NODE' && value.startsWith('/')) continue;
    // Kubernetes sets S3D_PORT=tcp://ADDRESS in all pods beside a Service named s3d.
    if (name === 'PORT' && value.startsWith('tcp://')) continue;
    // No earlier version read these names, and other programs set them.
    if (['NODE_HOST', 'BIND', 'SHARDS_ONLY', 'DIALECT'].includes(candidate)) continue;
    return { name: candidate, value };
  }
  return undefined;
}

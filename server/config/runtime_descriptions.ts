import { z } from 'zod';
import type { ConfigKey } from '../../admin/settings/api.ts';
import type { Config } from './config.ts';
import { runtimeKeys } from './runtime_keys.ts';
import { configSchema } from './schema.ts';

/** Keys about shards, which the filesystem backend doesn't have. */
const shardKeys = /^(?:archive\.|compaction\.|metadata\.|repair\.|gc\.ratio$|objects\.chunk_size$)/;

/** Describes the keys that may change while s3d runs, by the schema of the config. */
export function describeRuntimeKeys(fromFile: Config): ConfigKey[] {
  return Object.entries(runtimeKeys).map(([key, valueOf]) => {
    const [table = '', name = ''] = key.split('.');
    const tableSchema = (configSchema.shape as Record<string, unknown>)[table] as z.ZodPrefault<z.ZodObject>;
    const schema = tableSchema.unwrap().shape[name] as z.ZodDefault<z.ZodType>;
    const values = schema.unwrap();
    return {
      key,
      description: schema.description ?? '',
      default: valueOf({ ...fromFile, [table]: tableSchema.parse({}) }),
      file_value: valueOf(fromFile),
      ...(values instanceof z.ZodEnum && { choices: values.options.map(String) }),
      applies: fromFile.backend !== 'filesystem' || !shardKeys.test(key),
    };
  });
}

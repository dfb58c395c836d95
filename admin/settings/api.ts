import { z } from 'zod';
import { anyObject, named, text, type Json, type Routes } from '../http/route.ts';

const setting = named('Setting', {
  value: z.unknown().describe('As in a config file.'),
  source: z.enum(['file', 'runtime']),
});
const config = named('Config', { settings: z.record(text, setting) });
const configKey = named('ConfigKey', {
  key: text,
  description: text,
  default: z.unknown(),
  file_value: z.unknown().describe("Value of this process's config file, or the default."),
  choices: z.array(text).optional().describe('The allowed values, for a key that has only a few.'),
  applies: z.boolean().describe("False if the store's backend doesn't use the key."),
});
export type ConfigKey = Json<typeof configKey>;

/** Value in effect for each key that can change at run time. `file` stands for this process's file or the default. */
export type ShownConfig = Json<typeof config>['settings'];
/** Values as they are written in a config file, by `table.key`. */
export type ConfigValues = Readonly<Record<string, unknown>>;

/** The keys of the config that can change while s3d runs. */
export const settings = {
  'GET /config': {
    id: 'getConfig',
    summary: 'Returns the config keys that can change at run time.',
    answer: config,
  },
  'GET /config/keys': {
    id: 'describeConfig',
    summary: 'Describes the config keys that can change at run time, with their defaults.',
    answer: named('ConfigKeyList', { keys: z.array(configKey) }),
  },
  'PUT /config': {
    id: 'setConfig',
    summary: 'Changes config keys for all processes: all of the given ones, or none.',
    body: anyObject<ConfigValues>().describe("Values by table.key. Null returns a key to the file's value."),
    refusal: 'expected a JSON object such as {"repair.rate": "20MiB/s"}',
    answer: config,
  },
} satisfies Routes;

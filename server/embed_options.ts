/** Checks the options of the library's functions, whose callers may have no type checker. */
import { inspect } from 'node:util';
import { cacheRanges, isRedisUrl } from '../backend/content/cache/options.ts';
import {
  compressionAlgorithms,
  expectedLevel,
  type CompressionChoice,
} from '../backend/content/compression/rules.ts';
import { UsageError } from './errors.ts';

/** Requirement for an option: a description and a test of the value. */
type Rule = readonly [words: string, holds: (value: unknown) => boolean];

const text: Rule = ['a text that is not empty', (value) => typeof value === 'string' && value !== ''];
const callback: Rule = ['a function', (value) => typeof value === 'function'];
const flag: Rule = ['true or false', (value) => typeof value === 'boolean'];
const secret: Rule = ['32 bytes or more', (value) => value instanceof Uint8Array && value.length >= 32];
const list: Rule = ['an array', Array.isArray];
const object: Rule = ['an object', isRecord];
const duration: Rule = [
  'a number of milliseconds, 0 or more',
  (value) => typeof value === 'number' && Number.isFinite(value) && value >= 0,
];
const texts: Rule = ['an array of texts', (value) => Array.isArray(value) && value.every(text[1])];
const logger: Rule = [
  'an object with the methods debug, info, warn and error',
  (value) => isRecord(value) && ['debug', 'info', 'warn', 'error'].every((name) => callback[1](value[name])),
];

function wholeNumber(least: number, most: number): Rule {
  const holds = (value: unknown): boolean =>
    Number.isInteger(value) && Number(value) >= least && Number(value) <= most;
  return [`a whole number from ${least} to ${most}`, holds];
}

/** @throws UsageError */
export function checkFilesystemOptions(options: unknown): void {
  const check = checker('openFilesystemBackend');
  const given = check.object(options, 'options');
  check.required(given, { basePath: text, region: text });
  check.optional(given, {
    logger,
    metadataPath: text,
    metadataMemory: object,
    inlineBytes: wholeNumber(0, 65_536),
    maxObjectBytes: callback,
    garbageIntervalMs: wholeNumber(1, 86_400_000),
    buckets: list,
    gcDelayMs: duration,
    encryption: object,
    compressionLevel: wholeNumber(1, 22),
    verifyObjects: flag,
    clock: callback,
    lifecycle: object,
    storageClasses: texts,
    observers: list,
    workers: list,
  });
  for (const [at, entry] of ((given['buckets'] ?? []) as unknown[]).entries()) {
    const path = `buckets[${at}]`;
    const bucket = check.object(entry, path);
    check.required(bucket, { name: text, owner: object }, path);
    check.required(check.object(bucket['owner'], path), { id: text, displayName: text }, `${path}.owner`);
    check.optional(bucket, { public: flag, pathname: text }, path);
  }
  if (given['cache'] !== undefined) checkCache(check, given['cache']);
  if (given['compression'] !== undefined) checkCompression(check, given);
  if (given['encryption'] === undefined) return;
  const encryption = check.object(given['encryption'], 'encryption');
  check.required(encryption, { atRest: flag }, 'encryption');
  check.optional(
    encryption,
    { readKeyring: callback, onRefused: callback, clusterSecret: secret },
    'encryption',
  );
  if (encryption['atRest'] === true && encryption['readKeyring'] === undefined) {
    throw new UsageError(
      'openFilesystemBackend: encryption.readKeyring is missing, and with encryption.atRest true it must give the ' +
        "keys, such as () => readKeyring({ file: 'keys' }): content would be stored as plain text",
    );
  }
}

function checkCache(check: ReturnType<typeof checker>, value: unknown): void {
  const cache = check.object(value, 'cache');
  const { redisTimeoutMs, ...ranges } = cacheRanges;
  for (const [name, [least, most]] of Object.entries(ranges)) {
    check.optional(cache, { [name]: wholeNumber(least, most) }, 'cache');
  }
  check.optional(cache, { locationTtlMs: duration }, 'cache');
  if (cache['redis'] === undefined) return;
  const redis = check.object(cache['redis'], 'cache.redis');
  const url: Rule = [
    'a URL such as redis://HOST:6379',
    (each) => typeof each === 'string' && isRedisUrl(each),
  ];
  check.required(redis, { url, secret }, 'cache.redis');
  check.optional(redis, { timeoutMs: wholeNumber(...redisTimeoutMs) }, 'cache.redis');
}

function checkCompression(check: ReturnType<typeof checker>, options: Values): void {
  const names: readonly unknown[] = ['none', ...compressionAlgorithms];
  const algorithm: Rule = [`one of ${names.join(', ')}`, (value) => names.includes(value)];
  const checkChoice = (value: unknown, path: string): Values => {
    const choice = check.object(value, path);
    check.required(choice, { algorithm }, path);
    const expected = expectedLevel(value as CompressionChoice);
    if (expected !== undefined) check.required(choice, { level: [expected, () => false] }, path);
    check.optional(choice, { bucket: text, storageClass: text, rules: list }, path);
    return choice;
  };
  check.optional(options, { compressionLevel: ['left out if compression is given', () => false] });
  const rules = (checkChoice(options['compression'], 'compression')['rules'] ?? []) as unknown[];
  for (const [at, rule] of rules.entries()) checkChoice(rule, `compression.rules[${at}]`);
}

/** @throws UsageError */
export function checkEmbedOptions(options: unknown): void {
  const check = checker('openDistributedBackend');
  const given = check.object(options, 'options');
  check.required(given, { configFile: text });
  check.optional(given, { node: wholeNumber(-1, 65_535), logger, onFatal: callback });
}

/**
 * Returns a function that checks the options of one library function. Errors name the option, its requirement and its
 * value.
 */
function checker(name: string) {
  const refuse = (path: string, [words]: Rule, value: unknown): never => {
    // Don't show these values: someone may have passed a key by mistake.
    const shown = /^(?:encryption|cache\.redis)/.test(path)
      ? `a value of type ${typeof value}`
      : inspect(value, { depth: 0 });
    throw new UsageError(`${name}: ${path} must be ${words}, not ${shown}`);
  };
  const required = (given: Values, rules: Readonly<Record<string, Rule>>, path = ''): void => {
    for (const [key, rule] of Object.entries(rules)) {
      if (!rule[1](given[key])) refuse(path === '' ? key : `${path}.${key}`, rule, given[key]);
    }
  };
  return {
    object: (value: unknown, path: string): Values => (isRecord(value) ? value : refuse(path, object, value)),
    required,
    optional(given: Values, rules: Readonly<Record<string, Rule>>, path = ''): void {
      const present = Object.entries(rules).filter(([key]) => given[key] !== undefined);
      required(given, Object.fromEntries(present), path);
    },
  };
}

type Values = Readonly<Record<string, unknown>>;

function isRecord(value: unknown): value is Values {
  return typeof value === 'object' && value !== null;
}

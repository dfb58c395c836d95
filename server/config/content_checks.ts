import { expectedLevel, type CompressionChoice } from '../../backend/content/compression/rules.ts';
import { isBucketName } from '../../backend/engine/buckets/bucket_names.ts';
import { knownClasses } from '../../backend/engine/known_classes.ts';
import type { Config } from './config.ts';

/** Checks the rules of `[cache]` and `[compression]` that concern several settings. */
export function checkContentSettings(config: Config, report: (key: string, text: string) => void): void {
  const { cache, compression, gc } = config;
  if (cache.location_ttl !== undefined && cache.location_ttl > gc.delay / 2) {
    report(
      'cache.location_ttl',
      `expected at most half of gc.delay, "${gc.delay / 2000}s", because the old location of moved content is deleted after gc.delay`,
    );
  }
  const checkLevel = (table: string, choice: CompressionChoice): void => {
    const expected = expectedLevel(choice);
    if (expected !== undefined) report(`${table}.level`, `must be ${expected}`);
  };
  checkLevel('compression', compression);
  const classes = new Set([...knownClasses, ...config.storage_classes.map(({ name }) => name)]);
  for (const [at, { bucket, storage_class: storageClass, ...choice }] of compression.rules.entries()) {
    const table = `compression.rules[${at}]`;
    checkLevel(table, choice);
    if (bucket === undefined && storageClass === undefined)
      report(table, 'expected bucket, storage_class or both');
    if (bucket !== undefined && !isBucketName(bucket)) {
      report(`${table}.bucket`, "expected a bucket's name: 3 to 63 of a-z, 0-9, '-' and '.'");
    }
    if (storageClass !== undefined && !classes.has(storageClass)) {
      report(`${table}.storage_class`, `expected one of ${[...classes].join(', ')}`);
    }
  }
}

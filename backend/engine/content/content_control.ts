import { given } from '../../../base/given.ts';
import type { CacheStats } from '../../content/cache/object_cache.ts';
import { cacheRanges } from '../../content/cache/options.ts';
import {
  compressionAlgorithms,
  expectedLevel,
  type CompressionOptions,
} from '../../content/compression/rules.ts';
import type { EngineContext } from '../context.ts';

export interface ContentStats extends CacheStats {
  /** Number of reads that found wrong content although each block had the right CRC. */
  readonly mismatches: number;
  /** Number of GETs and HEADs that found their version in the thread's own cache. */
  readonly versionHits: number;
}

/** Settings that can change while the engine runs. Those that are left out stay as they are. */
export interface ContentSettings {
  readonly cacheBytes?: number;
  readonly cacheTtlMs?: number;
  /** Maximum age of a cached location. */
  readonly locationTtlMs?: number;
  readonly verifyObjects?: boolean;
  /** Algorithm for new content to which no rule applies. */
  readonly compression?: CompressionOptions['algorithm'];
}

/** Figures and settings of the cache for hot objects, of compression and of the verification of reads. */
export interface ContentControl {
  stats(): ContentStats;
  /** @throws RangeError or TypeError for a bad value; nothing is changed then */
  configure(settings: ContentSettings): void;
}

export function contentControl(context: EngineContext): ContentControl {
  const { cache, contents, integrity, protection, versionCache } = context;
  return {
    stats: () => ({
      ...cache.stats,
      mismatches: integrity.mismatches,
      versionHits: versionCache?.versions.hits ?? 0,
    }),
    configure: (settings) => {
      checkSettings(settings);
      protection.compression = withAlgorithm(protection.compression, settings.compression);
      cache.setLimits(given({ sizeBytes: settings.cacheBytes, ttlMs: settings.cacheTtlMs }));
      contents.keepMs = settings.locationTtlMs ?? contents.keepMs;
      integrity.verifyObjects = settings.verifyObjects ?? integrity.verifyObjects;
    },
  };
}

function withAlgorithm(before: CompressionOptions, algorithm = before.algorithm): CompressionOptions {
  const known = ['none', ...compressionAlgorithms];
  if (!known.includes(algorithm)) throw new RangeError(`compression must be one of ${known.join(', ')}`);
  const expected = expectedLevel({ ...before, algorithm });
  if (expected !== undefined) throw new RangeError(`the level of compression must be ${expected}`);
  return { ...before, algorithm };
}

function checkSettings(settings: ContentSettings): void {
  const ranges = [
    ['cacheBytes', cacheRanges.sizeBytes],
    ['cacheTtlMs', cacheRanges.ttlMs],
  ] as const;
  for (const [name, [least, most]] of ranges) {
    const value = settings[name];
    if (value === undefined || (Number.isInteger(value) && value >= least && value <= most)) continue;
    throw new RangeError(`${name} must be a whole number from ${least} to ${most}, not ${value}`);
  }
  const { locationTtlMs = 0 } = settings;
  if (typeof locationTtlMs !== 'number' || Number.isNaN(locationTtlMs) || locationTtlMs < 0) {
    throw new RangeError(`locationTtlMs must be 0 or more, not ${locationTtlMs}`);
  }
  const type = typeof (settings.verifyObjects ?? false);
  if (type !== 'boolean') throw new TypeError(`verifyObjects must be true or false, not a ${type}`);
}

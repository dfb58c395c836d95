import { durationText } from '../../base/text/durations.ts';

/** Whether the target of an archive is meant as a URL, and not as a directory. */
export function isUrl(target: string): boolean {
  return /^[a-z][a-z0-9]*:\/\//i.test(target);
}

/** Whether a text names a directory, or a bucket in path style with an optional key prefix. */
export function isArchiveTarget(target: string): boolean {
  if (!isUrl(target)) return target !== '';
  const url = URL.parse(target);
  if (url === null || !['http:', 'https:'].includes(url.protocol)) return false;
  return url.href === url.origin + url.pathname && /^(?:\/[\w.-]+)+\/?$/.test(url.pathname);
}

/** Returns a warning if the archive keeps metadata for another time than garbage collection keeps content. */
export function windowWarnings(config: {
  readonly archive: { readonly window?: number | undefined };
  readonly gc: { readonly delay: number };
}): readonly string[] {
  const { delay } = config.gc;
  const { window = delay } = config.archive;
  if (window === delay) return [];
  const consequence =
    window > delay
      ? `a restore that goes back more than ${durationText(delay)} may list objects whose content is gone`
      : `deleted content is kept for times that can't be restored any more`;
  return [
    `[archive] window is ${durationText(window)}, but [gc] delay is ${durationText(delay)}: ${consequence}; give both the same value`,
  ];
}

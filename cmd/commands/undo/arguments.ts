import { unitsMs } from '../../../base/text/durations.ts';
import { bucketPath } from '../maintenance/bucket_path.ts';

const units = /^(?:(s)(?:ec(?:ond)?s?)?|(m)(?:in(?:ute)?s?)?|(h)(?:(?:ou)?rs?)?|(d)(?:ays?)?|(w)(?:eeks?)?)$/;
const dateAndTime = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?$/i;

/** Splits `BUCKET/PREFIX`, which may begin with `s3://` as in the command that has deleted it. */
export function splitPlace(text: string): {
  readonly path: { readonly bucket: string };
  readonly prefix: string;
} {
  const [bucket = '', ...rest] = text.replace(/^s3:\/\//, '').split('/');
  return { path: bucketPath(bucket), prefix: rest.join('/') };
}

/** Returns the seconds of `7d`, `1h30m` or `10 minutes`; undefined for other text. */
export function parseSeconds(text: string): number | undefined {
  const words = text.trim().toLowerCase().replace(/^an? /, '1 ');
  if (!/^(?:\d+(?:\.\d+)? ?[a-z]+ ?)+$/.test(words)) return undefined;
  let seconds = 0;
  for (const [, amount, word = ''] of words.matchAll(/([\d.]+) ?([a-z]+) ?/gy)) {
    const unit = units.exec(word)?.slice(1).join('');
    if (unit === undefined) return undefined;
    seconds += (Number(amount) * (unitsMs[unit] ?? 7 * 86_400_000)) / 1000;
  }
  return seconds;
}

/** Parses `10 minutes ago`, or a date with a time. Without a zone, that is this machine's local time. */
export function parseMoment(text: string): { readonly to: string } | { readonly ago_s: number } | undefined {
  const agoS = parseSeconds(text.trim().replace(/ ago$/i, ''));
  if (agoS !== undefined) return { ago_s: agoS };
  const [, date = '', time, zone = ''] = dateAndTime.exec(text.trim()) ?? [];
  const ms = Date.parse(`${date}T${time}${zone.toUpperCase()}`);
  // JavaScript takes February 30 for a day in March.
  if (Number.isNaN(ms) || !new Date(date).toISOString().startsWith(date)) return undefined;
  return { to: new Date(ms).toISOString() };
}

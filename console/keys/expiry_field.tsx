import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { counted, readableTime } from '../ui/format.ts';

const lifetimesDays = [1, 7, 30, 90, 365];

/**
 * Field of a form for the end of a key.
 * @param props.maxDays longest life that the session can give a key
 * @param props.current expiry of the key that is edited
 */
export function ExpiryField(props: {
  readonly maxDays: number | undefined;
  readonly current?: string | undefined;
  readonly isEdit?: boolean;
}): VNode {
  const { maxDays, current, isEdit = false } = props;
  const [hasDate, setHasDate] = useState(false);
  const usual = maxDays === undefined || isEdit ? 'Never' : `In ${counted(maxDays, 'day')} (the latest)`;
  return (
    <>
      <label>
        Expires
        <select name="life" onChange={({ currentTarget }) => setHasDate(currentTarget.value === 'date')}>
          <option value="">{current === undefined ? usual : readableTime(current)}</option>
          {current !== undefined && maxDays === undefined && <option value="never">Never</option>}
          {lifetimesDays
            .filter((days) => days < (maxDays ?? Infinity))
            .map((days) => (
              <option value={days}>In {counted(days, 'day')}</option>
            ))}
          <option value="date">At a chosen time…</option>
        </select>
      </label>
      {hasDate && (
        <label>
          Date and time
          <input name="date" type="datetime-local" max="9999-01-01T00:00" required />
        </label>
      )}
    </>
  );
}

/** Returns the chosen time, null if the expiry is to be removed, or undefined if the first choice stayed. */
export function expiryOf(field: (name: string) => string): string | null | undefined {
  const life = field('life');
  if (life === '') return undefined;
  if (life === 'never') return null;
  return new Date(life === 'date' ? field('date') : Date.now() + Number(life) * 86_400_000).toISOString();
}

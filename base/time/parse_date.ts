/** Where the forms of a date name their day: ISO 8601, HTTP (also the form with hyphens), and C's `asctime`. */
const dayForms = [
  /^(?<year>\d{4})-(?<month>\d{2})-(?<day>\d{2})(?!\d)/,
  /^(?:[a-z]{3,9}, ?)?(?<day>\d{1,2})[ -](?<month>[a-z]{3})[ -](?<year>\d{2,4})(?!\d)/i,
  /^[a-z]{3} (?<month>[a-z]{3}) {1,2}(?<day>\d{1,2}) [\d:]{8} (?<year>\d{4})$/i,
];
const monthNames = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];

/**
 * Parses a date or time like `Date.parse`, which takes 30 February for 2 March. Callers that accept only some forms
 * check the form themselves.
 * @returns milliseconds since 1970, or undefined if the text is no date or if its month doesn't have that day.
 */
export function parseDate(text: string): number | undefined {
  const timeMs = Date.parse(text);
  return Number.isNaN(timeMs) || !namesRealDay(text) ? undefined : timeMs;
}

function namesRealDay(text: string): boolean {
  for (const form of dayForms) {
    const { year = '', month = '', day = '' } = form.exec(text)?.groups ?? {};
    if (day === '') continue;
    const monthIndex = /^\d/.test(month) ? Number(month) - 1 : monthNames.indexOf(month.toLowerCase());
    // Only whether February has 29 days depends on the year, so the century of a short one is no matter.
    const fullYear = year.length < 4 ? 2000 + Number(year) : Number(year);
    return new Date(Date.UTC(fullYear, monthIndex, Number(day))).getUTCDate() === Number(day);
  }
  return true;
}

import type { Exchange } from './deviations/difference.ts';
import { outcomeOf } from './facts.ts';
import type { Finding } from './judge.ts';
import { element, type Actor, type Step } from './step.ts';

interface Kind {
  count: number;
  readonly operations: Set<string>;
  example: string;
}

/** Counts requests, and groups the differences by kind. */
export class Report {
  requests = 0;
  episodes = 0;
  endedEarly = 0;
  unanswered = 0;
  /** MinIO's last words and the requests that it left unanswered, for each round that its crash has ended. */
  readonly crashes: string[] = [];
  readonly #coverage = new Map<string, Map<string, number>>();
  readonly #deviations = new Map<string, number>();
  readonly #failures = new Map<string, Kind>();

  add(
    { step, answers }: Exchange,
    { findings, replay }: { findings: readonly Finding[]; replay: string },
  ): void {
    this.requests++;
    const outcomes = this.#coverage.get(step.operation) ?? new Map<string, number>();
    this.#coverage.set(step.operation, outcomes);
    count(outcomes, String(answers.minio.status));
    for (const name of new Set(findings.flatMap(({ deviation }) => deviation ?? [])))
      count(this.#deviations, name);
    for (const finding of findings.filter(({ deviation }) => deviation === undefined)) {
      const [title, example] = [titleOf(finding), `${replay}\n  ${exampleOf(finding)}`];
      const kind = this.#failures.get(title) ?? { count: 0, operations: new Set(), example };
      this.#failures.set(title, kind);
      kind.count++;
      kind.operations.add(step.operation);
      if (example.length < kind.example.length) kind.example = example;
    }
  }

  /** Returns each kind of difference that the table doesn't explain, with its shortest example. */
  failures({ skipFirst = 0 }: { skipFirst?: number } = {}): string[] {
    return [...this.#failures]
      .slice(skipFirst)
      .map(
        ([title, kind]) =>
          `${title} (${kind.count} in ${[...kind.operations].slice(0, 8).join(', ')}) ${kind.example}`,
      )
      .sort();
  }

  summary(): string {
    return [
      "MinIO's statuses:",
      ...[...this.#coverage]
        .map(([operation, outcomes]) => `  ${operation.padEnd(32)}${counts(outcomes).join(', ')}`)
        .sort(),
      'Requests with a deviation of the table:',
      ...counts(this.#deviations).map((line) => `  ${line}`),
      ...this.crashes.map((log) => `MinIO crashed, which ended a round:\n${log}`),
      `${this.requests} requests in ${this.episodes} episodes, of which ${this.endedEarly} ended early. MinIO left ${this.unanswered} more unanswered. ${this.#failures.size} kinds of unexplained differences.`,
    ].join('\n');
  }
}

export function describe({ operation, actor, signing, bucket, key, query, headers, body }: Step): string {
  const request = `${JSON.stringify(`${bucket}/${key}`)} ${JSON.stringify({ ...query, ...headers })} ${body.slice(0, /^[<{A]/.test(body) ? 1000 : 12)}`;
  return shorten(`${operation} by ${actor.kind} (${signing}) ${request}`);
}

function shorten(text: string): string {
  return text.replace(/(.)\1{30,}/g, (run, letter: string) => `${letter}×${run.length}`);
}

function count(numbers: Map<string, number>, name: string): void {
  numbers.set(name, (numbers.get(name) ?? 0) + 1);
}

function counts(numbers: Map<string, number>): string[] {
  return [...numbers].map(([name, number]) => `${name}: ${number}`).sort();
}

function titleOf({ isOpening, difference: { aspect, minio, s3d, step, answers } }: Finding): string {
  const label = isOpening ? 'OPENS' : 'DIFFERS';
  if (aspect === 'outcome')
    return `${label} outcome: MinIO ${minio}, s3d ${s3d}${/^403/m.test(`${minio}\n${s3d}`) ? ` for ${step.operation}` : ''}`;
  const side = minio === '' ? ' only in s3d' : s3d === '' ? ' only in MinIO' : '';
  return `${label} ${aspect}${side}${answers.minio.status >= 300 ? ' without success' : ''}`;
}

function policiesOf({ kind, policies, parent }: Actor): string[] {
  return [...policies.map((policy) => `${kind}: ${policy}`), ...(parent ? policiesOf(parent) : [])];
}

function exampleOf({ difference: { step, world, aspect, answers, ...values } }: Finding): string {
  const bucket = world.buckets.find(({ name }) => name === step.bucket);
  const shown = (side: 'minio' | 's3d'): string =>
    shorten(
      JSON.stringify(
        aspect === 'outcome'
          ? (element(answers[side], 'Message') ?? answers[side].body.slice(0, 200))
          : values[side],
      ),
    ).slice(0, 300);
  const isAboutAccess = Object.values(answers).some(
    ({ status, body }) => status === 403 || body.includes('AccessDenied'),
  );
  return [
    describe(step),
    `${bucket?.kind ?? 'no'} bucket; MinIO ${outcomeOf(answers.minio)} ${shown('minio')}; s3d ${shown('s3d')}`,
    ...(isAboutAccess
      ? [...policiesOf(step.actor), ...(bucket?.policy ? [`bucket: ${bucket.policy}`] : [])]
      : []),
  ].join('\n  ');
}

import { posix } from 'node:path';
import { access } from './deviations/access.ts';
import { clients } from './deviations/clients.ts';
import type { Difference, Exchange } from './deviations/difference.ts';
import { requestEffects, requests } from './deviations/requests.ts';
import { retention, retentionEffects } from './deviations/retention.ts';
import { factsOf, outcomeOf } from './facts.ts';
import { succeeded } from './step.ts';

export interface Finding {
  readonly difference: Difference;
  /** Whether s3d allowed what MinIO refused. No deviation explains that. */
  readonly isOpening: boolean;
  readonly deviation: string | undefined;
}

const predicates = Object.entries<(difference: Difference) => boolean>({
  ...access,
  ...clients,
  ...retention,
  ...requests,
});

const effects = Object.entries<(exchange: Exchange) => boolean>({ ...requestEffects, ...retentionEffects });

export function judge(exchange: Exchange): Finding[] {
  const findings = compare(exchange);
  const deviation = succeeded(exchange.answers.minio)
    ? effects.find(([, applies]) => applies(exchange))?.[0]
    : undefined;
  if (deviation === undefined) return findings;
  return [
    ...findings,
    { difference: { ...exchange, aspect: 'state', minio: '', s3d: '' }, isOpening: false, deviation },
  ];
}

/** Returns the differences between two answers. If their outcomes differ, that is the only one. */
function compare(exchange: Exchange): Finding[] {
  const { minio, s3d } = exchange.answers;
  const finding = (values: Omit<Difference, keyof Exchange>, isOpening: boolean): Finding => {
    const difference = { ...exchange, ...values };
    return {
      difference,
      isOpening,
      deviation: isOpening ? undefined : predicates.find(([, explains]) => explains(difference))?.[0],
    };
  };
  if (outcomeOf(minio) !== outcomeOf(s3d))
    return [
      finding(
        { aspect: 'outcome', minio: outcomeOf(minio), s3d: outcomeOf(s3d) },
        succeeded(s3d) && minio.status >= 400,
      ),
    ];
  const [theirs, ours] = [factsOf(minio, exchange), factsOf(s3d, exchange)];
  const valuesOf = (aspect: string): Omit<Difference, keyof Exchange> => ({
    aspect,
    minio: theirs.get(aspect) ?? '',
    s3d: ours.get(aspect) ?? '',
  });
  // DeleteObjects has an outcome for each key.
  const refused = valuesOf('xml:Error.Key');
  if (refused.minio !== refused.s3d)
    return [
      finding(
        refused,
        refused.minio
          .split('\n')
          .some(
            (key) =>
              key !== '' &&
              !refused.s3d
                .split('\n')
                .some(
                  (other) =>
                    other === key || (other.startsWith('/') && posix.normalize(other).slice(1) === key),
                ),
          ),
      ),
    ];
  return [...new Set([...theirs.keys(), ...ours.keys()])]
    .map(valuesOf)
    .filter((values) => values.minio !== values.s3d)
    .map((values) => finding(values, false));
}

/** Returns whether only one of the servers may have changed its state. */
export function splitsStates({ difference: { step, aspect, answers } }: Finding): boolean {
  if (step.method === 'GET' || step.method === 'HEAD') return false;
  if (step.operation === 'DeleteBucketWebsite') return false;
  return (
    aspect === 'state' || aspect === 'xml:Error.Key' || succeeded(answers.minio) !== succeeded(answers.s3d)
  );
}

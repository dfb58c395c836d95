import type { Credential } from '../../auth/credentials.ts';
import { PolicyError } from '../../auth/errors.ts';
import { checkDocument, type Simulation } from '../../auth/policy/access.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { invalidParameter } from '../http/validation.ts';
import type { Draft } from './api.ts';

/** Returns the parts of a simulation as they would be if the draft were stored. */
export function withDraft(
  credential: Credential,
  draft: Draft | undefined,
  dialect: Dialect | undefined,
): Pick<Simulation, 'credential' | 'bucketPolicy'> {
  if (draft?.kind !== 'identity') return { credential, bucketPolicy: draft?.document };
  try {
    checkDocument(draft.document, 'identity', dialect);
  } catch (error) {
    throw error instanceof PolicyError ? invalidParameter('draft', error.message) : error;
  }
  const drafted = { source: 'the draft', rights: draft.document };
  const isReplaced = ({ source }: { readonly source: string }): boolean => source === draft.replaces;
  const { policies = [], limits = [] } = credential;
  const isOnlyLimit = !policies.some(isReplaced) && limits.some((limit) => limit.policies.some(isReplaced));
  return {
    credential: {
      ...credential,
      policies: isOnlyLimit ? policies : [drafted, ...policies.filter((one) => !isReplaced(one))],
      limits: limits.map((limit) => ({
        ...limit,
        policies: limit.policies.map((one) => (isReplaced(one) ? drafted : one)),
      })),
    },
  };
}

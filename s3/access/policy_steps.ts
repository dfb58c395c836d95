import { maxPolicySteps } from '../../auth/policy/evaluate.ts';
import { StepBudget } from '../../auth/step_budget.ts';
import type { AccessNotes } from '../exchange.ts';

/** Steps that each decision after the first adds. A DeleteObjects makes a thousand decisions. */
const stepsPerDecision = 20_000;

/** Returns the steps that a request may spend on policies for its next decision. */
export function policySteps(notes: AccessNotes): StepBudget {
  if (notes.policySteps === undefined) notes.policySteps = new StepBudget(maxPolicySteps);
  else notes.policySteps.add(stepsPerDecision);
  return notes.policySteps;
}

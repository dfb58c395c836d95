/** Finds misspelt `admin:` actions. The translation of MinIO's policies hides them in conditions, so this reads the text as written. */
import { nearest } from '../../base/text/nearest.ts';
import { isTable } from '../../base/text/declaration_problems.ts';
import { wildcardMatcher } from './grants.ts';
import { shownPolicy } from './minio/documents.ts';
import { serviceActions } from './minio/vocabulary.ts';
import { describePlace, statementSpans } from './places.ts';
import { isWithinOneSlip } from './vocabulary.ts';

/** MinIO has no action for the route `accountinfo`, but a Deny of this name closes it here. */
const adminActions = [...serviceActions, 'admin:AccountInfo'].filter((name) => /^admin:\w/.test(name));

/** @param options.mindsCase whether the policy has MinIO's meaning, in which the case of these actions matters */
export function* idleAdminActions(
  text: string,
  options: { readonly mindsCase: boolean },
): Generator<{ readonly message: string; readonly opensAccess: boolean }> {
  const { Statement, Id } = shownPolicy(text) as { readonly Statement?: unknown; readonly Id?: unknown };
  // The original of a translation stands in its `Id`, and has no lines.
  const isOriginal = Id !== (JSON.parse(text) as { readonly Id?: unknown }).Id;
  const spelt = (name: string): string => (options.mindsCase || isOriginal ? name : name.toLowerCase());
  const known = adminActions.map(spelt);
  const spans = isOriginal ? [] : statementSpans(text);
  for (const [at, statement] of [Statement].flat().entries()) {
    if (!isTable(statement)) continue;
    const { Sid, Effect, Action, NotAction } = statement;
    const place = {
      number: at + 1,
      sid: typeof Sid === 'string' && Sid !== '' ? Sid : undefined,
      span: spans[at],
    };
    for (const [list, isException] of [
      [Action, false],
      [NotAction, true],
    ] as const) {
      for (const action of new Set([list].flat())) {
        if (typeof action !== 'string' || !isMeantForAdmin(action)) continue;
        if (known.some(wildcardMatcher(spelt(action)))) continue;
        const meant =
          adminActions.find((name) => name.toLowerCase() === action.toLowerCase()) ??
          nearest(action, adminActions);
        const advice = meant === undefined ? '' : `; did you mean '${meant}'?`;
        yield {
          message: `${describePlace(place)} has an action without effect: '${action.slice(0, 64)}' is not an action of MinIO's admin API${advice}`,
          opensAccess: (Effect === 'Deny') !== isException,
        };
      }
    }
  }
}

function isMeantForAdmin(action: string): boolean {
  const service = /^(\w+):/.exec(action)?.[1];
  return service !== undefined && isWithinOneSlip(service.toLowerCase(), 'admin');
}

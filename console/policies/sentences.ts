/** Puts policies into plain words. It decides nothing. */
import type { AccessKey } from '../../admin/users/api.ts';
import { wordsOf } from './actions.ts';

/** A policy document, or else grants. */
export type Rights = Pick<AccessKey, 'policy' | 'document'>;

/** One grant or statement. A part that it doesn't have is empty. */
interface Sentence {
  readonly isAllowing: boolean;
  readonly who: string;
  readonly what: string;
  readonly where: string;
  readonly when: string;
}

type Texts = string | readonly string[];
type Principals = string | Readonly<Record<string, Texts>>;
type Conditions = Readonly<Record<string, Readonly<Record<string, unknown>>>>;
type Statement = { readonly Effect: string; readonly Condition?: Conditions } & Partial<
  Record<'Action' | 'NotAction' | 'Resource' | 'NotResource', Texts> &
    Record<'Principal' | 'NotPrincipal', Principals>
>;

/** The gateway has accepted the document, so it is well formed. */
export function sentencesOf({ policy = [], document }: Rights): Sentence[] {
  if (document !== undefined)
    return [(JSON.parse(document) as { Statement: Statement | Statement[] }).Statement]
      .flat()
      .map(sentenceOf);
  return policy.map(({ bucket, actions }) =>
    sentenceOf({
      Effect: 'Allow',
      // Grants cover only S3, even with this pattern.
      Action: actions.map((action) => (action === '*' ? 's3:*' : action)),
      Resource: `arn:aws:s3:::${bucket}`,
    }),
  );
}

/** Returns the first place, or else the actions, that rights allow. */
export function gistOf(rights: Rights): string {
  const allowed = sentencesOf(rights).filter(({ isAllowing }) => isAllowing);
  const [first] = allowed;
  const gist = first === undefined ? 'nothing' : first.where === 'everywhere' ? first.what : first.where;
  return allowed.length > 1 ? `${gist}, …` : gist;
}

function sentenceOf(statement: Statement): Sentence {
  const { Principal, NotPrincipal, Action, NotAction = [], Resource, NotResource } = statement;
  const isAllowing = statement.Effect === 'Allow';
  const what =
    Action === undefined ? `do everything except ${listed(NotAction, wordsOf)}` : listed(Action, wordsOf);
  return {
    isAllowing,
    who: NotPrincipal === undefined ? whoOf(Principal) : `everybody except ${whoOf(NotPrincipal)}`,
    what: isAllowing ? what : what.replaceAll('do everything', 'do anything'),
    where:
      NotResource === undefined
        ? listed(Resource ?? [], placeOf)
        : `everywhere except ${listed(NotResource, placeOf)}`,
    when: whenOf(statement.Condition),
  };
}

function listed(texts: Texts, words: (text: string) => string): string {
  return [...new Set([texts].flat().map(words))].join(', ');
}

function whoOf(principals: Principals = {}): string {
  return Object.entries(typeof principals === 'string' ? { AWS: principals } : principals)
    .map(([kind, names]) =>
      listed(names, (name) => {
        if (name === '*') return 'everybody';
        const account = kind === 'AWS' ? /^(?:arn:aws:iam::)?([^:]+)(?::root)?$/.exec(name)?.[1] : undefined;
        return account === undefined ? name : `users of account ${account} whose own policies agree`;
      }),
    )
    .join(', ');
}

function placeOf(resource: string): string {
  if (resource === '*') return 'everywhere';
  const place = /^arn:aws:s3:::(.*)$/s.exec(resource)?.[1];
  if (place === undefined || place.includes('/')) return place ?? resource;
  if (!place.includes('*')) return `bucket ${place}`;
  return `${place === '*' ? 'all buckets' : `buckets ${place}`} with their objects`;
}

function whenOf(conditions: Conditions = {}): string {
  return Object.entries(conditions)
    .flatMap(([operator, keys]) =>
      Object.entries(keys).map(([key, values]) => {
        // With a negated operator, the key must differ from all values.
        const list = [values]
          .flat()
          .map(String)
          .join(operator.includes('Not') ? ' and ' : ' or ');
        const isFolder = operator === 'StringLike' && key === 's3:prefix';
        return isFolder ? `the listed folder matches ${list}` : `${key} ${operator} ${list}`;
      }),
    )
    .join(', and ');
}

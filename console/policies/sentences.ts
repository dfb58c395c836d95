import { actionWords } from './actions.ts';

type Values = string | readonly string[];
type Principals = string | Readonly<Record<string, Values>>;

type Statement = { readonly Effect: string } & Partial<
  Record<'Action' | 'NotAction' | 'Resource' | 'NotResource', Values> &
    Record<'Principal' | 'NotPrincipal', Principals> & { Condition: Record<string, Record<string, unknown>> }
>;

interface Sentence {
  readonly isAllowing: boolean;
  readonly text: string;
}

const allWords = new Map([
  ...actionWords,
  ['*', 'do everything'],
  ['s3:*', 'do everything in S3'],
  ['iam:*', 'manage all identities'],
]);

/** Returns a sentence for each statement of a policy that the gateway has accepted. */
export function sentencesOf(document: string): Sentence[] {
  const { Statement } = JSON.parse(document) as { readonly Statement: Statement | Statement[] };
  return [Statement].flat().map((statement) => {
    const {
      Effect,
      Action,
      NotAction,
      Resource,
      NotResource,
      Principal,
      NotPrincipal,
      Condition = {},
    } = statement;
    const isAllowing = Effect === 'Allow';
    const conditions = Object.entries(Condition).flatMap(([operator, tests]) =>
      Object.entries(tests).map(([key, values]) => `${key} ${operator} ${JSON.stringify(values)}`),
    );
    const parts = [
      Principal && who(Principal),
      NotPrincipal && `everybody except ${who(NotPrincipal)}`,
      isAllowing ? 'may' : 'may not',
      Action && listed(Action, (action) => allWords.get(action) ?? `use ${action}`),
      NotAction && `use any action except ${listed(NotAction, String)}`,
      conditions.length > 0 && `if ${conditions.join(' and ')}`,
    ];
    const where = Resource
      ? listed(Resource, place)
      : NotResource && `anything except ${listed(NotResource, place)}`;
    return {
      isAllowing,
      text: `${parts.filter(Boolean).join(' ')}.${where ? ` This applies to ${where}.` : ''}`,
    };
  });
}

function listed(values: Values, words: (value: string) => string): string {
  return new Intl.ListFormat('en').format([values].flat().map(words));
}

function who(principals: Principals): string {
  return listed(typeof principals === 'string' ? principals : Object.values(principals).flat(), (name) => {
    if (name === '*') return 'everybody';
    const account = /^(?:arn:aws:iam::)?([^:]+)(?::root)?$/.exec(name)?.[1];
    return account === undefined
      ? `the principal ${name}`
      : `users of account ${account} whose own policies agree`;
  });
}

function place(resource: string): string {
  if (resource === '*') return 'everything';
  const [, bucket, key] = /^arn:aws:s3:::([^/]+)(?:\/(.*))?$/s.exec(resource) ?? [];
  if (bucket === undefined) return resource;
  if (key === undefined)
    return bucket.includes('*') ? `the buckets ${bucket} with their objects` : `the bucket ${bucket}`;
  return key === '*' ? `all objects in ${bucket}` : `the objects ${key} in ${bucket}`;
}

/** Puts policies into plain words. It decides nothing, and an action without a phrase keeps its name. */
import type { AccessKey } from '../../admin/users/api.ts';

export type Rights = Pick<AccessKey, 'policy' | 'document'>;

export interface Sentence {
  readonly isDenied: boolean;
  readonly what: string;
  readonly where: string;
  /** Empty if the statement always applies. */
  readonly when: string;
}

type Texts = string | readonly string[];
type Statement = Partial<Readonly<Record<'Action' | 'NotAction' | 'Resource' | 'NotResource', Texts>>> & {
  readonly Effect: string;
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
};

const phrases = new Map(
  Object.entries({
    '*': 'do everything',
    's3:*': 'do everything with buckets and objects',
    'iam:*': 'manage users and policies',
    's3:get*': 'read objects and settings',
    's3:list*': 'list',
    's3:getobject': 'download',
    's3:getobjectversion': 'download old versions',
    's3:putobject': 'upload',
    's3:deleteobject': 'delete',
    's3:deleteobjectversion': 'delete versions for good',
    's3:listbucket': 'list objects',
    's3:listbucketversions': 'list old versions',
    's3:listbucketmultipartuploads': 'list unfinished uploads',
    's3:abortmultipartupload': 'cancel uploads',
    's3:listmultipartuploadparts': 'resume uploads',
    's3:getobjectattributes': 'read details',
    's3:getobjectversionattributes': 'read details',
    's3:getobjecttagging': 'read tags',
    's3:getobjectversiontagging': 'read tags',
    's3:putobjecttagging': 'set tags',
    's3:deleteobjecttagging': 'remove tags',
    's3:getbucketlocation': 'see the region',
    's3:listallmybuckets': 'list buckets',
    's3:createbucket': 'create buckets',
    's3:deletebucket': 'delete buckets',
    'iam:changepassword': 'change the password',
    'iam:createaccesskey': 'make keys',
    'iam:updateaccesskey': 'disable and enable keys',
    'iam:deleteaccesskey': 'delete keys',
    'sts:assumerole': 'act in a role',
  }),
);

/** Returns one sentence for each grant or statement. The gateway has accepted the document, so it is well formed. */
export function sentencesOf({ policy = [], document }: Rights): Sentence[] {
  if (document === undefined) {
    return policy.map(({ bucket, actions }) => ({
      isDenied: false,
      // Grants cover only S3, even with this pattern.
      what: whatOf(actions.map((action) => (action === '*' ? 's3:*' : action))),
      where: whereOf(`arn:aws:s3:::${bucket}`),
      when: '',
    }));
  }
  const { Statement: statements } = JSON.parse(document) as { Statement: Statement | Statement[] };
  return [statements]
    .flat()
    .map(({ Effect, Action, NotAction = [], Resource, NotResource = [], Condition = {} }) => ({
      isDenied: Effect === 'Deny',
      what: Action === undefined ? `do everything except ${whatOf(NotAction)}` : whatOf(Action),
      where:
        Resource === undefined
          ? `everywhere except ${[NotResource].flat().map(whereOf).join(', ')}`
          : [Resource].flat().map(whereOf).join(', '),
      when: Object.entries(Condition)
        .flatMap(([operator, keys]) =>
          Object.entries(keys).map(([key, values]) => {
            const list = [values].flat().map(String).join(' or ');
            const isFolder = operator === 'StringLike' && key === 's3:prefix';
            return isFolder ? `the listed folder matches ${list}` : `${key} ${operator} ${list}`;
          }),
        )
        .join(', and '),
    }));
}

function whatOf(actions: Texts): string {
  return [...new Set([actions].flat().map((action) => phrases.get(action.toLowerCase()) ?? action))].join(
    ', ',
  );
}

function whereOf(resource: string): string {
  if (resource === '*') return 'everywhere';
  const place = /^arn:aws:s3:::(.*)$/s.exec(resource)?.[1];
  if (place === undefined) return resource;
  return place === '*' ? 'all buckets' : place.includes('/') ? place : `bucket ${place}`;
}

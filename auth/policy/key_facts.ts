import type { Credential } from '../credentials.ts';

/** Returns the request's values for a condition key (in lower case), or undefined if it has none. */
export type ConditionValues = (key: string) => readonly string[] | undefined;

/** Names and values of tags. A name may be repeated. */
export type TagPairs = ReadonlyMap<string, string> | readonly (readonly [string, string])[];

interface Fields {
  get(name: string): string | undefined;
}

/** The data that condition keys get their values from. Each place that decides a request passes what it knows. */
export type KeyFacts = { readonly [Name in keyof AllFacts]?: AllFacts[Name] | undefined };

interface AllFacts {
  /** Only the keys of this action have a value. Without it, all keys but those of S3 can have one. */
  action: string;
  credential: Credential;
  isAnonymous: boolean;
  /** Present if the store itself writes the access log of a bucket. */
  delivery: { readonly service: string; readonly sourceArn: string; readonly sourceAccount: string };

  nowMs: number;
  region: string;
  address: string;
  /** Further addresses, for each of which the request must be allowed too. */
  claimedAddresses: readonly (string | undefined)[];
  isSecure: boolean;
  tlsVersion: string;
  headers: Fields;
  query: Fields;
  signature: { readonly authType: string; readonly version?: number; readonly signedAtMs: number };

  resourceAccount: string;
  /** Tags of the user, role, policy or provider that the request acts on. */
  resourceTags: TagPairs;
  /** Tags that the request gives to a bucket, a session or an entity of IAM. */
  requestTags: TagPairs;
  removedTagKeys: readonly string[];

  /** Name of the operation of S3, such as `CopyObject`. */
  operation: string;
  prefix: string;
  versionId: string;
  locationConstraint: string;
  /** Returns the source of a copy as `bucket/key`. */
  copySource: () => string | undefined;
  /** This and the next function return ETags without their quotes, or `*`. */
  ifMatch: () => readonly string[];
  ifNoneMatch: () => readonly string[];
  objectTags: TagPairs;
  newObjectTags: TagPairs;
  retention: { readonly mode: string; readonly untilMs: number };
  legalHold: boolean;
  /** Headers of the request that started the multipart upload. Its later requests can't replace them. */
  uploadHeaders: Readonly<Record<string, string>>;

  boundaryArn: string;
  policyArn: string;
  minioAction: string;

  durationS: number;
  externalId: string;
  sessionName: string;
  sourceIdentity: string;
  transitiveTagKeys: readonly string[];
  /** For a caller who has a provider's token instead of a credential: the values that its session will keep. */
  context: Credential['context'];
  /** Returns the values of the token's other claims. */
  claims: (key: string) => readonly string[] | undefined;
}

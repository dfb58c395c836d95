/** What each bucket setting declares. */
import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import type { Table } from '../../base/text/declaration_problems.ts';
import type { Operation } from '../operation.ts';
import type { XmlDocument } from '../xml/documents.ts';

/** Decision that `apply`, migration, export or a paired site does nothing with a setting, with the reason. */
export interface Skipped {
  readonly skipped: string;
}

/** Operation with the action that its caller needs permission for. */
export interface SettingOperation extends Operation {
  readonly action: string;
}

/** A part of a setting that S3 takes and returns in a header, beside the document. */
export interface SettingHeader {
  readonly name: string;
  /** Name in the JSON of aws-cli. */
  readonly key: string;
  /** Returns the value in the setting's text, if it has one. */
  readonly stored: (text: string) => string | undefined;
  /** Value in the answer if none is stored. */
  readonly fallback: string;
}

/** A setting that clients reach through the S3 API. */
export interface ServedSetting {
  readonly name: BucketSetting;
  /** Query parameter that selects the setting. */
  readonly subresource: string;
  /** Name in access logs. Default: the sub-resource in upper case, with underscores between its words. */
  readonly logName?: string;
  /** Whether the setting says who has access, so that a change needs the caller's key as it is now. Default: false. */
  readonly controlsAccess?: boolean;
  /** Absent if the document isn't XML. */
  readonly document?: XmlDocument;
  readonly header?: SettingHeader;
  /** Another setting in which `put` stores a part of the document. */
  readonly companion?: BucketSetting;
  readonly get: SettingOperation;
  readonly put: SettingOperation;
  /** Undefined if S3 has no operation that deletes the setting. */
  readonly delete?: SettingOperation | undefined;
  readonly apply: Applied | Skipped;
  readonly migration: Migrated | Skipped;
  /** An archive holds no settings. It names one as left out if the bucket's document matches `inUse`. */
  readonly export: { readonly leftOut: string; readonly inUse: RegExp } | Skipped;
  readonly pair: Shared | Skipped;
}

/** A setting for which S3 has no operation. */
export interface LocalSetting {
  readonly name: BucketSetting;
  readonly apply: Applied | Skipped;
  /** `read` returns the text to store, or undefined if there is nothing to set. */
  readonly migration:
    | { readonly protects: boolean; readonly read: (source: MigrationSource) => Promise<string | undefined> }
    | Skipped;
  /** Export can't read the setting, so every archive names it as left out. */
  readonly export: { readonly leftOut: string } | Skipped;
  readonly pair: Shared | Skipped;
}

/** A bucket in the file of `s3d admin apply`, after its schema has checked it. The values of other keys are tables. */
export interface DeclaredBucket extends Readonly<Table> {
  readonly policy?: string | undefined;
  readonly quota?:
    | (Readonly<Partial<Record<'max_bytes' | 'max_objects', number | undefined>>> & {
        readonly count_uploads?: boolean | undefined;
      })
    | undefined;
}

/** Request by which `apply` changes a setting. */
export interface SettingRequest {
  readonly method: string;
  readonly operation: Operation;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** What `apply` does with a setting. */
export interface Applied {
  /** Key in the table of a bucket. */
  readonly key: string;
  /** Returns the request that makes the setting, or undefined if the bucket doesn't declare it. */
  readonly put: (bucket: DeclaredBucket, place: string) => SettingRequest | undefined;
  /** Undefined if the setting can't be removed. */
  readonly remove?: SettingRequest | undefined;
  /** Present if a PUT keeps the stored parts that its document omits. */
  readonly merging?: {
    /** Returns the places, below the setting's, of the parts of a stored text that stay beside a valid document. */
    readonly kept: (text: string, document: string) => readonly (readonly (string | number)[])[];
    /** Headers that make the PUT remove those parts. */
    readonly replacing: Readonly<Record<string, string>>;
  };
  /** Converts the stored text to the form of a declaration. */
  readonly show: (text: string, bucket?: Pick<Bucket, 'settings'>) => unknown;
}

/** What migration does with a setting: it reads the source's document and gives it to the setting's `put`. */
export interface Migrated {
  /** Whether the setting protects data, so that the bucket doesn't move without it. */
  readonly protects: boolean;
  /** Returns the stored text for a document on MinIO's disks, in place of `adapt` and `put`. */
  readonly fromDisks?: (text: string) => string | undefined;
  /** Returns the document for this store, or undefined if there is nothing to set. Default: the same document. */
  readonly adapt?: (
    text: string,
    source: MigrationSource,
  ) => string | undefined | Promise<string | undefined>;
}

/** A setting that a paired site gets too. Of two concurrent changes the later one wins, or a removal, unless it protects. */
export type Shared = { readonly protects: false } | Protective;

/** A shared setting that decides who reaches objects, or how long they stay. */
interface Protective {
  readonly protects: true;
  /** Position in the text of a conflict, which the sites exchange. A new setting takes the next number. */
  readonly rank: number;
  /** Merges two concurrent changes, where undefined is a removal. All releases must come to the same result. */
  readonly stricter: (earlier: string | undefined, later: string | undefined) => string | undefined;
}

/** The bucket in another store from which a setting is migrated. */
export interface MigrationSource {
  /** Reports what is not carried over as it was. */
  readonly note: (text: string) => void;
  /** Returns why this store would refuse a document of the setting, or undefined. */
  readonly problemOf: (document: string) => Promise<string | undefined>;
  /** Returns the policy for the bucket here, or undefined if no statement remains. */
  readonly translatePolicy: (text: string) => Promise<string | undefined>;
  readonly quotaBytes: () => Promise<number | undefined>;
}

/** The calls between two sites. Each is a signed POST of JSON to the other one's S3 port. */
import { z } from 'zod';
import { parseJson } from '../../base/parsing/json.ts';
import { checkShape } from '../../base/parsing/check_shape.ts';
import { TooManyValuesError } from '../../base/parsing/limits.ts';
import { siteBucket } from '../../auth/site_calls.ts';
import { RemoteError, type Remotes } from '../../backend/remotes/remote.ts';
import { entrySchema } from './entries.ts';
import { subjectNames } from './subject.ts';
import { originalDialect } from '../../backend/state/dialect_row.ts';
import { dialectName, effect } from '../dialect/shapes.ts';

/** Maximum number of buckets that a site can be asked to leave out of its report. */
export const maxLeftOut = 1000;
/** More than the 64 transfers to a site can have, even if each of them makes all the writes that it may. */
const maxReceipts = 4096;

const text = z.string();
const standing = z.enum(['open', 'fenced', 'opening']);
/** `here` is the site that sends it. */
const order = z.object({
  atMs: z.int(),
  id: text,
  here: standing,
  there: standing,
  isAccepted: z.boolean().optional(),
});
const summary = z.object({ root: text, isCurrent: z.boolean() });
const key = z.object({ accessKeyId: text, secretAccessKey: text });
const dialect = z.object({ name: dialectName, changedMs: z.int() });
const subject = z.enum(subjectNames);
/** Whether the caller only compares, and takes nothing. A site that sends nothing answers only then. */
const isLook = z.literal(true).optional();

/** The highest sequence number of the receiver that the sender has stored. Absent before release 0.21.1. */
const heard = z.int().optional();

/** How far a site's metadata has come. It goes back only by a restore. */
const life = z.object({
  /** When the site last noticed that it was restored, or 0. */
  sinceMs: z.number(),
  untilMs: z.number(),
});

/** Totals of a site's replication queues. */
const queue = z.object({
  versions: z.int(),
  bytes: z.int(),
  failed: z.int(),
  /** Some of the failed ones. Absent before release 0.20. */
  failures: z.array(z.object({ bucket: text, key: text, versionId: text, error: text })).optional(),
  oldestAgeMs: z.number(),
  /** Whether more may have to be sent than is queued. */
  isChecking: z.boolean(),
  /** Whether all is sent that this site had accepted before it followed its order. */
  isOlderSent: z.boolean(),
  /** Digest of the IDs of the buckets that the figures are about. It equals the other site's `bucketIds`, unless that was replaced. */
  destinationIds: text,
  /** The life of the other site that the figures are about. */
  destinationLife: life,
  /** Numbers of buckets by the verdict of their last comparison. */
  compared: z.object({ equal: z.int(), different: z.int(), unknown: z.int() }),
});

const report = z.object({
  order,
  /** Whether every bucket is paired, and fenced as the order says. */
  followsOrder: z.boolean(),
  dialect: dialect.default(originalDialect),
  identities: summary,
  buckets: summary,
  bucketIds: text,
  /** Digest of the buckets that only the pair has versioned. */
  versionedByPair: text.default(''),
  life,
  /** The latest life of the other site that this one has heard of. */
  otherLife: life,
  heard,
  problems: z.array(text).readonly(),
  conflicts: z.array(z.object({ atMs: z.number(), what: text })).readonly(),
  /** The roots of this site's ledger and of the other one's, when it last took all that it could. Absent before release 0.20. */
  tried: z.object({ identities: text.optional(), buckets: text.optional() }).optional(),
  /** Whether this site sends its clients to the other one until it is filled. Absent before release 0.20. */
  isRefilling: z.boolean().optional(),
  queue: queue.optional(),
});

/** Pairs of an identity and a fact that it has lost, as releases 0.20.0 to 0.22.0 tell them. Later ones send none. */
const revoked = z.array(z.tuple([text, text]));

/** An identity at one site. `has` and `lost` name its present and its removed facts, such as keys and memberships. */
const holder = z.object({
  name: text,
  /** The stamps of its ID in the ledger. Two ledgers have none in common if a new pair has reset one of them. */
  origin: z.array(text),
  has: z.array(text),
  lost: z.array(text),
  /** Names and hashes of the facts whose values must be equal at both sites, such as a password. */
  digests: z.array(z.tuple([text, text])),
});
export type Holder = z.output<typeof holder>;

const join = z.object({
  /** The caller, as the callee shall name and reach it. */
  caller: z.object({ name: text, endpoint: text, ca: text.optional(), region: text, key }),
  /** The key with which the caller will sign. */
  key,
  terms: z.object({
    pairedMs: z.int(),
    deleteVersions: z.boolean(),
    readThrough: z.boolean(),
    comparison: z.object({ intervalMs: z.int(), sampleShare: z.number() }).optional(),
    expireVersionsDays: z.int().min(1).optional(),
  }),
  bytesPerSecond: z.int().optional(),
  order,
  /** Absent before release 0.17. */
  dialect: dialect.extend({ isEmpty: z.boolean() }).optional(),
  /** Absent before release 0.20. If one of the sites has left an earlier pair, both begin with empty ledgers. */
  past: z
    .object({
      isNew: z.boolean(),
      revoked,
      /** Present from release 0.22.1 on. Whether the callee's ledger of identities is from an earlier pair than the caller's. */
      isOutdated: z.boolean().optional(),
    })
    .optional(),
  /** The caller's buckets, with digests of their owners and settings. */
  buckets: z.array(
    z.object({ name: text, owner: text, digest: text, isPaired: z.boolean(), isBlank: z.boolean() }),
  ),
});

/** A key whose change the asking site refuses, so that it may show an object that is replaced or deleted. */
const refusedChange = z.object({ bucket: text, key: text });
export type RefusedChange = z.infer<typeof refusedChange>;

export const calls = {
  /** An administrator signs it. The answer has the dialect of the pair. */
  join: {
    body: join,
    answer: z.object({ accountId: text, dialect: dialectName.default(originalDialect.name) }),
  },
  /** An administrator may sign it too. It changes nothing; with `to`, it tells what that change would do. */
  dialect: {
    body: z.object({ to: dialectName.optional() }),
    answer: z.object({
      dialect,
      effects: z.array(effect.extend({ examples: z.array(text).readonly() })).readonly(),
    }),
  },
  /** An administrator signs it before `join`. It changes nothing. Releases before 0.22.1 ignore the body. */
  past: {
    body: z.object({
      holders: z.array(holder).optional(),
      /** Whether the pairing resets both ledgers. */
      isNew: z.boolean().optional(),
      /** Whether the last pairing of both sites is the same one. */
      isSamePairing: z.boolean().optional(),
    }),
    answer: z.object({
      hasEnded: z.boolean(),
      revoked,
      /** The fields from here on are absent before release 0.22.1. */
      hasLedger: z.boolean().optional(),
      pairedMs: z.int().optional(),
      /** Describes the holders to which a pairing might give back what one site has taken. */
      differing: z.array(text).optional(),
      /** Whether the two ledgers are of different pairs. */
      isApart: z.boolean().optional(),
    }),
  },
  /** Asks whether the caller may show a version that it has yet to get. The S3 API of the callee passes this on. */
  admits: {
    body: z.object({ bucket: text }),
    answer: z.object({ isAdmitted: z.boolean() }),
  },
  /** Asks whether anything of a bucket that was queued up to this time has yet to be sent. `refused` is absent before release 0.20.2. */
  owes: {
    body: z.object({ bucket: text, beforeMs: z.number() }),
    answer: z.object({ isOwed: z.boolean(), refused: refusedChange.optional(), lifeSinceMs: z.number() }),
  },
  /** Asks the same of all buckets. A site that began empty needn't wait for the versions from before the pairing. */
  debts: {
    body: z.object({ beforeMs: z.number(), wasEmpty: z.boolean() }),
    answer: z.object({
      buckets: z.array(text),
      /** Pairs of such a bucket and its owner. Absent before release 0.21.1. */
      owners: z.array(z.tuple([text, text])).optional(),
      refused: z.array(refusedChange),
      lifeSinceMs: z.number(),
    }),
  },
  /** An administrator signs it before `join`. The answer has the buckets whose expiry would free nothing. */
  expiry: {
    body: z.object({ isWanted: z.boolean() }),
    answer: z.object({ buckets: z.array(z.object({ name: text, isCovered: z.boolean() })) }),
  },
  /** The answer has those of the buckets whose versioning isn't the pair's alone. */
  versioning: {
    body: z.object({ buckets: z.array(text).max(1000) }),
    answer: z.object({ ofOwners: z.array(text) }),
  },
  /**
   * With `callsBack`, the callee pings the caller's address before it answers, and says whether a store is there. Releases before
   * 0.20.3 don't. With `heard`, the callee raises its sequence number, and names those of the `receipts` that it lacks
   * then. Releases before 0.22.1 name none. Only release 0.20.2 reads the time.
   */
  ping: {
    body: z.object({
      callsBack: z.boolean().optional(),
      heard,
      receipts: z.array(z.int().min(0)).max(maxReceipts).optional(),
    }),
    answer: z.object({
      nowMs: z.number().optional(),
      isReached: z.boolean().optional(),
      sequence: z
        .object({ number: z.int(), uptimeMs: z.number(), missing: z.array(z.int()).optional() })
        .optional(),
    }),
  },
  hello: {
    body: z.object({
      orderId: text,
      wantsQueue: z.boolean(),
      heard,
      /** Leaves these buckets out of the report. The queue's ages and verdicts then ignore refused versions too. */
      sendableWithout: z.array(text).max(maxLeftOut).optional(),
    }),
    answer: report,
  },
  index: {
    body: z.object({ subject, after: text.optional(), isLook }),
    answer: z.object({ digests: z.array(z.tuple([text, text])), next: text.optional() }),
  },
  entries: {
    body: z.object({ subject, names: z.array(text).min(1).max(1000), isLook }),
    answer: z.object({ entries: z.array(entrySchema).min(1) }),
  },
  leave: { body: z.object({}), answer: z.object({}) },
};

export type CallName = keyof typeof calls;
export type BodyOf<Name extends CallName> = z.output<(typeof calls)[Name]['body']>;
export type AnswerOf<Name extends CallName> = z.output<(typeof calls)[Name]['answer']>;
export type Report = z.output<typeof report>;
export type Queue = z.output<typeof queue>;

/** A start and a status wait for `hello`, so a site that is gone must be noticed soon. */
const timeoutsMs: Readonly<Record<CallName, number>> = {
  join: 40_000,
  dialect: 30_000,
  past: 30_000,
  admits: 5000,
  owes: 10_000,
  debts: 10_000,
  expiry: 30_000,
  versioning: 30_000,
  ping: 5000,
  hello: 5000,
  index: 30_000,
  entries: 60_000,
  leave: 10_000,
};

/** S3's client takes an answer with `<Error>` for a failure, and a tag or a policy may have that text. */
export function encodeJson(value: object): string {
  return JSON.stringify(value).replaceAll('<', '\\u003c');
}

/** Parses a call or an answer. Returns undefined if it is no JSON. */
export function messageIn(json: string, refuse: (why: string) => Error): unknown {
  try {
    return parseJson(json);
  } catch (error) {
    if (error instanceof TooManyValuesError) throw refuse(`a message is too large: ${error.message}`);
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export class OtherSite {
  readonly #remotes: Remotes;
  readonly #remote: string;
  readonly #signal: AbortSignal;

  constructor(
    remotes: Remotes,
    { remote, signal }: { readonly remote: string; readonly signal: AbortSignal },
  ) {
    this.#remotes = remotes;
    this.#remote = remote;
    this.#signal = signal;
  }

  /** @throws RemoteError */
  async call<Name extends CallName>(name: Name, body: BodyOf<Name>): Promise<AnswerOf<Name>> {
    const bucket = await this.#remotes.bucket(
      { remote: this.#remote, bucket: siteBucket },
      { isUrgent: true },
    );
    // Counting long queues takes a while, and so does the search for the effects of a dialect.
    const isLong = ('wantsQueue' in body && body.wantsQueue) || 'to' in body;
    // A call back is a second `ping` within the first.
    const timeoutMs = timeoutsMs[name] * (isLong ? 4 : 'callsBack' in body ? 2 : 1);
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(timeoutMs)]);
    const sent = await bucket
      .send({ method: 'POST', key: name, body: Buffer.from(encodeJson(body)), signal })
      .catch((error: unknown) => {
        throw error instanceof RemoteError ? this.#explained(error, name) : error;
      });
    const answer = checkShape(
      calls[name].answer,
      messageIn(
        sent.text,
        (why) =>
          new RemoteError(`site ${this.#remote}: ${why}`, { code: 'InvalidAnswer', isTransient: false }),
      ),
    );
    if (answer.issues === undefined) return answer.data as AnswerOf<Name>;
    throw new RemoteError(`site ${this.#remote} doesn't answer as an s3d of release 0.16 or later does`, {
      code: 'InvalidAnswer',
      isTransient: false,
    });
  }

  /** The operator knows no bucket of this name. */
  #explained(error: RemoteError, name: CallName): RemoteError {
    const reason = error.message.slice(error.message.indexOf(siteBucket) + siteBucket.length);
    if (!error.message.includes(siteBucket)) return error;
    if (name === 'hello' && error.code === 'InvalidAccessKeyId') {
      const message = `site ${this.#remote} doesn't know this site's key (InvalidAccessKeyId), so no revocation passes between them; if one was unpaired, replaced or restored, run 's3d admin site pair' again`;
      return new RemoteError(message, error);
    }
    const isUnknown = ['InvalidBucketName', 'NoSuchBucket', 'MethodNotAllowed', 'NotImplemented'].includes(
      error.code,
    );
    const message = isUnknown
      ? ' is no s3d of release 0.16 or later, or this is not its S3 port'
      : reason
          .replace(
            /^ got no complete answer: Error(?=: .*certificate)/,
            " has a certificate that can't be verified",
          )
          .replace(/^ got no complete answer/, " doesn't answer")
          .replace(/ \(status 40[14]\)$/, '$&; is this its S3 port?')
          .replace(/ \(InvalidRequest\)$/, '');
    return new RemoteError(`site ${this.#remote}${message}`, error);
  }
}

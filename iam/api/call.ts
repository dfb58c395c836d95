import type { ExplainAccess } from '../../auth/policy/access.ts';
import { ownUser } from '../credentials/rights.ts';
import type { CheckGuess } from '../login/password_guesses.ts';
import type { Passwords } from '../login/passwords.ts';
import type { Result, SignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import { arnOf } from '../store/arns.ts';
import type { ChangeOptions, Directory, DirectoryChange, DirectoryView } from '../store/directory.ts';
import { nameOf, type Entities, type Kind, type User } from '../store/entities.ts';
import { IamAccess } from './access.ts';
import type { Facts } from './condition_keys.ts';
import { refuseProtectedUser } from './escalation.ts';
import { findNamed, nameParameter, noSuchEntity, subjects } from './subjects.ts';

export interface IamOptions {
  readonly directory: Directory;
  readonly passwords: Pick<Passwords, 'hash'>;
  readonly checkGuess: CheckGuess;
  readonly explain: ExplainAccess;
}

/** The actions of one subject, by their names. */
export type IamActions = Readonly<Record<string, (call: IamCall) => Promise<Result> | Result>>;

interface TargetOptions extends Pick<Facts, 'tags' | 'tagKeys' | 'boundary' | 'policyArn'> {
  /** Lets the caller's own user stand in for an absent `UserName`. */
  readonly orSelf?: boolean;
  /** Action that the caller needs on the entity. Default: that of the call. */
  readonly action?: string;
}

/** One call of the IAM API. It reaches only the caller's account, and checks permissions for each entity that it returns. */
export class IamCall extends IamAccess<SignedCall> {
  readonly options: IamOptions;
  readonly parameters: Parameters;

  constructor(signed: SignedCall, options: IamOptions) {
    super(signed, options.directory);
    this.options = options;
    this.parameters = signed.parameters;
  }

  /** Returns the entity that the parameters name, if the caller may do the action on it. */
  async read<K extends Kind>(
    kind: K,
    options: TargetOptions = {},
    view: DirectoryView = this.directory,
  ): Promise<Entities[K]> {
    const { accountId, parameters } = this;
    const isSelf = options.orSelf === true && !parameters.has('UserName');
    const name = isSelf ? (await this.#requireSelf(view)).name : nameParameter(parameters, kind);
    const entity = await findNamed(view, { kind, accountId, name });
    const { byArn } = subjects[kind];
    const arn = entity === undefined && byArn ? name : arnOf(kind, entity ?? { accountId, path: '/', name });
    this.authorize(arn, { ...options, entity, shown: byArn ? name : `${kind} ${name}` });
    if (entity === undefined) throw noSuchEntity(kind, name);
    return entity;
  }

  /** Adds an entity. As in AWS, tags need the permission to tag it too. */
  create<K extends Kind>(
    kind: K,
    fields: Partial<Entities[K]> & Pick<User, 'name' | 'path'> & Pick<Facts, 'tags' | 'boundary'>,
  ): Promise<Entities[K]> {
    const { accountId } = this;
    const { name, path, tags = [], boundary } = fields;
    const arn = arnOf(kind, { accountId, path, name });
    return this.change(async (change) => {
      this.authorize(arn, { tags, boundary });
      if (tags.length > 0) this.authorize(arn, { tags, action: `Tag${subjects[kind].word}` });
      if (boundary !== undefined) await this.requirePolicy(change, boundary);
      return change.create({ kind, accountId, name }, fields);
    });
  }

  /** Changes the entity that the parameters name. Permissions are checked against the version that is replaced. */
  edit<K extends Kind>(
    kind: K,
    { mayHaveParts = false, ...options }: TargetOptions & Pick<ChangeOptions, 'mayHaveParts'>,
    edit: (
      entity: Entities[K],
      change: DirectoryChange,
    ) => Partial<Entities[K]> | Promise<Partial<Entities[K]>>,
  ): Promise<Entities[K]> {
    return this.change(
      async (change) => {
        const entity = await this.#changeable(kind, options, change);
        const fields = await edit(entity, change);
        return change.update(nameOf(kind, entity), () => fields);
      },
      { mayHaveParts },
    );
  }

  /**
   * Deletes the entity that the parameters name.
   * @param held returns how many things of each sort must be removed first.
   */
  async delete<K extends Kind>(
    kind: K,
    held: (
      entity: Entities[K],
      view: DirectoryView,
    ) => Record<string, number> | Promise<Record<string, number>>,
  ): Promise<undefined> {
    await this.change(async (change) => {
      const entity = await this.#changeable(kind, {}, change);
      const left = Object.entries(await held(entity, change)).flatMap(([sort, count]) =>
        count > 0 ? [sort] : [],
      );
      if (left.length > 0) {
        throw new QueryError(
          'DeleteConflict',
          `Cannot delete the ${kind} ${entity.name}. First remove its ${left.join(', ')}.`,
        );
      }
      await change.delete(nameOf(kind, entity));
    });
  }

  /** Requires the very ARN of a policy, because conditions on `iam:PolicyARN` must not be passed by another spelling. */
  async requirePolicy(view: DirectoryView, arn: string): Promise<void> {
    const policy = await findNamed(view, { kind: 'policy', accountId: this.accountId, name: arn });
    if (policy === undefined) throw noSuchEntity('policy', arn);
  }

  async #requireSelf(view: DirectoryView): Promise<User> {
    const user = await ownUser(view, this.credential);
    if (user !== undefined) return user;
    throw new QueryError(
      'ValidationError',
      'The caller is a role, a person of a provider or a key of the config, so it has no user of its own. Specify UserName.',
    );
  }

  async #changeable<K extends Kind>(
    kind: K,
    options: TargetOptions,
    change: DirectoryChange,
  ): Promise<Entities[K]> {
    const entity = await this.read(kind, options, change);
    const known: Entities[Kind] = entity;
    if (known.accountId !== this.accountId)
      throw new QueryError('AccessDenied', "AWS's managed policies can't be changed.");
    if ('keys' in known) refuseProtectedUser(this.credential, { user: known, action: this.signed.action });
    return entity;
  }
}

/** Deletes entities with all that they hold, and counts that first. */
import type { VNode } from 'preact';
import { textOf, unlessRefused } from '../api/http.ts';
import { iamList } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { hrefOf } from '../ui/route.ts';
import type { Change } from './change_dialog.tsx';
import { Names, titleOf } from './common_changes.tsx';
import {
  allUsers,
  callOn,
  fieldOf,
  inlineNames,
  isBuiltIn,
  isInOwnAccount,
  kinds,
  linkedTo,
  linkStep,
  loginProfile,
  nameOf,
  userPath,
  type Entity,
  type Kind,
  type Relation,
  type Step,
} from './entities.ts';

const consequences = {
  user: 'Programs that use these keys stop working, and a password is deleted too. Buckets and objects stay.',
  group: 'Members lose the rights and the restrictions of the group. The users themselves stay.',
  role: 'Its running sessions end.',
  policy: 'Whoever has this policy loses its rights and its restrictions.',
};

export function deletion(session: Session, entities: readonly Entity[], isOpen = false): Change {
  const kind = entities[0]?.kind ?? 'user';
  const title = titleOf(entities);
  // The steps are those that the dialog has counted.
  let plan: Promise<Plan> | undefined;
  const load = (): Promise<Plan> =>
    (plan ??= planDeletion(session, entities).catch((error: unknown) => {
      plan = undefined;
      throw error;
    }));
  return {
    title: `Delete ${title}`,
    verb: 'Delete',
    confirmation: title,
    body: <Losses {...{ load, entities, kind }} />,
    affects: () => entities,
    steps: async () => (await load()).steps,
    ...(isOpen && { next: () => hrefOf(kinds[kind].page) }),
  };
}

function Losses(props: {
  readonly load: () => Promise<Plan>;
  readonly entities: readonly Entity[];
  readonly kind: Kind;
}): VNode {
  return (
    <When loaded={useLoaded(props.load, [])}>
      {({ losses }) => (
        <>
          <Names entities={props.entities} />
          <p>
            This can't be undone.{' '}
            {losses.size > 0 &&
              `It also removes ${[...losses].map(([noun, count]) => counted(count, noun)).join(', ')}. `}
            {consequences[props.kind]}
          </p>
        </>
      )}
    </When>
  );
}

interface Plan {
  readonly steps: Step[];
  /** Numbers of the things that go with the entities, by their noun. */
  readonly losses: Map<string, number>;
}

/** IAM deletes only an entity that holds nothing, so each thing in it needs a step of its own. */
async function planDeletion(session: Session, entities: readonly Entity[]): Promise<Plan> {
  const { steps, losses }: Plan = { steps: [], losses: new Map() };
  const lose = (noun: string, count = 0): void => {
    if (count > 0) losses.set(noun, (losses.get(noun) ?? 0) + count);
  };
  const users = session.person.admin && entities[0]?.kind === 'user' ? await allUsers(session) : undefined;
  for (const entity of entities) {
    const { kind, id, account = session.person.account_id } = entity;
    const subject = `${kind} ${isInOwnAccount(session, entity) ? '' : `${account}:`}${nameOf(entity)}`;
    if (users !== undefined) {
      const user = users.find((one) => one.name === id && one.account_id === account);
      lose('access key', user?.keys.length);
      lose('membership', user?.groups?.length);
      lose('policy attachment', user?.attached_policies?.length);
      lose('inline policy document', user?.inline_policies?.length);
      steps.push({
        words: `delete ${subject}`,
        run: () => session.send(userPath(session, entity), { method: 'DELETE' }),
      });
      continue;
    }
    const unlink = async (relation: Relation, noun: string): Promise<void> => {
      const others = await linkedTo(session, entity, relation);
      lose(noun, others.length);
      steps.push(...others.map((other) => linkStep(session, [entity, other], false)));
    };
    const remove = (
      noun: string,
      action: string,
      parts: { readonly field: string; readonly ids: readonly string[] },
    ): void => {
      lose(noun, parts.ids.length);
      for (const part of parts.ids)
        steps.push({
          words: `delete ${noun} ${part} of ${subject}`,
          run: () => callOn(session, { entity, action, ...Object.fromEntries([[parts.field, part]]) }),
        });
    };
    const members = (action: string, selector: string): Promise<Element[]> =>
      iamList(session, { action, fields: fieldOf(entity), selector });
    if (kind === 'policy') {
      if (isBuiltIn(entity)) throw new Error(`The ${subject} is built in, so it can't be deleted.`);
      // Without its boundary, a user would get more rights.
      const [bounded] = await linkedTo(session, entity, 'bounded');
      if (bounded !== undefined)
        throw new Error(
          `The ${subject} is the permissions boundary of ${bounded.kind} ${bounded.id}. Change that first.`,
        );
      await unlink('holders', 'attachment');
      const versions = await members('ListPolicyVersions', 'Versions > member');
      const ids = versions
        .filter((one) => textOf(one, 'IsDefaultVersion') !== 'true')
        .map((one) => textOf(one, 'VersionId'));
      remove('other version', 'DeletePolicyVersion', { field: 'VersionId', ids });
    } else {
      // Access ends before any policy goes, because a policy may be the Deny that restricts it.
      if (kind === 'user') {
        const ids = (await members('ListAccessKeys', 'AccessKeyId')).map(({ textContent }) => textContent);
        remove('access key', 'DeleteAccessKey', { field: 'AccessKeyId', ids });
        if ((await loginProfile(session, entity)) !== undefined)
          steps.push({
            words: `delete the password of ${subject}`,
            run: () => callOn(session, { entity, action: 'DeleteLoginProfile' }),
          });
      }
      if (kind === 'role') {
        // Deleting a role doesn't need the right to list its profiles. If it is in one, the last step says so.
        const listing = members('ListInstanceProfilesForRole', 'InstanceProfileName');
        const profiles = (await unlessRefused(listing, 'AccessDenied')) ?? [];
        const ids = profiles.map(({ textContent }) => textContent);
        remove('instance profile link', 'RemoveRoleFromInstanceProfile', {
          field: 'InstanceProfileName',
          ids,
        });
      } else await unlink(kind === 'user' ? 'groups' : 'members', 'membership');
      await unlink('policies', 'policy attachment');
      remove('inline policy document', 'Delete*Policy', {
        field: 'PolicyName',
        ids: await inlineNames(session, entity),
      });
    }
    steps.push({ words: `delete ${subject}`, run: () => callOn(session, { entity, action: 'Delete*' }) });
  }
  return { steps, losses };
}

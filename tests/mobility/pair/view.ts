/** Reads what a site has, without the code of the pair. */
import { decodeLifecycle } from '../../../backend/lifecycle/rules.ts';
import { rights, type Right } from './script.ts';
import type { PairedSite } from './site.ts';

/**
 * A *permit* is a sentence that lets something happen, such as `<ID> holds <ID>`, `<ID> allows location` or
 * `<ID> spares location` for the lack of a Deny. So to take one away is always a revocation.
 */
export interface View {
  readonly permits: ReadonlySet<string>;
  /** Names by their IDs. The ID of a bucket is `ACCOUNT/NAME`. */
  readonly names: ReadonlyMap<string, string>;
  /** The permits of the inline policies that no client has made, by their holders' IDs. */
  readonly guards: ReadonlyMap<string, readonly string[]>;
}

export function idsIn(permit: string): string[] {
  return Array.from(permit.matchAll(/<(.+?)>/g), ([, id = '']) => id);
}

export async function look({ iam, engine }: PairedSite): Promise<View> {
  const { directory, sealer } = iam;
  const view = {
    permits: new Set<string>(),
    names: new Map<string, string>(),
    guards: new Map<string, string[]>(),
  };
  const add = (id: string, ...texts: string[]): void => {
    for (const text of texts) view.permits.add(`<${id}> ${text}`);
  };
  const enter = ({ id, name }: { id: string; name: string }, document: string | undefined): void => {
    view.names.set(id, name);
    add(id, 'exists', ...permitsOf(document));
  };
  const idOf = (name: string | undefined): string =>
    `<${[...view.names].find(([, one]) => one === name)?.[0]}>`;
  for await (const policy of directory.all('policy'))
    enter(policy, policy.versions.find(({ number }) => number === policy.defaultVersion)?.document);
  const users = await Array.fromAsync(directory.allUsers());
  const groups = await Array.fromAsync(directory.all('group'));
  for (const holder of [...groups, ...(await Array.fromAsync(directory.all('role'))), ...users]) {
    enter(holder, holder.inlinePolicies.find(({ name }) => name === 'own')?.document);
    for (const { document } of holder.inlinePolicies.filter(({ name }) => name !== 'own'))
      view.guards.set(holder.id, permitsOf(document));
    add(holder.id, ...holder.attachedPolicies.map((arn) => `holds ${idOf(arn.split('/').at(-1))}`));
  }
  for (const { id, groups, keys, disabled } of users) {
    add(id, ...groups.map((name) => `holds ${idOf(name)}`), ...(disabled ? [] : ['is enabled']));
    for (const { accessKeyId, sealedSecret, disabled } of keys) {
      const secret = sealer.open(Buffer.from(sealedSecret, 'base64'), accessKeyId);
      // The model knows all secrets that anybody was told.
      if (secret.startsWith('secret-')) add(id, `signs ${accessKeyId} ${secret}`);
      if (!disabled) add(id, `uses ${accessKeyId}`);
    }
  }
  const all = { owner: { id: '', displayName: '' }, ofAllOwners: true, withSettings: true, maxBuckets: 100 };
  for (const { name, owner, settings } of (await engine.listBuckets(all)).buckets) {
    const id = `${owner.id}/${name}`;
    enter({ id, name }, settings?.get('policy'));
    add(id, ...decodeLifecycle(settings?.get('lifecycle') ?? '[]').map((rule) => `expires ${rule.id}`));
  }
  return view;
}

function permitsOf(document = '{"Statement":[]}'): string[] {
  const { Statement } = JSON.parse(document) as { Statement: Record<string, unknown>[] };
  // The only condition here is that of a statement which a merge has switched off.
  const has = (effect: string, action: string): boolean =>
    Statement.some(
      (one) =>
        one['Effect'] === effect && [action, '*'].includes(one['Action'] as string) && !('Condition' in one),
    );
  return Object.entries(rights).flatMap(([right, action]) => [
    ...(has('Allow', action) ? [`allows ${right}`] : []),
    ...(has('Deny', action) ? [] : [`spares ${right}`]),
  ]);
}

/** Returns whether a key must get a right. */
export function isAllowed({ permits, guards }: View, { key, right }: { key: string; right: Right }): boolean {
  const [user] = idsIn([...permits].find((permit) => permit.endsWith(` signs ${key}`)) ?? '');
  if (!permits.has(`<${user}> is enabled`) || !permits.has(`<${user}> uses ${key.split(' ')[0]}`))
    return false;
  const sources = new Set([user]);
  for (const id of sources)
    for (const permit of permits) if (permit.startsWith(`<${id}> holds`)) sources.add(idsIn(permit)[1]);
  return (
    sources.values().some((id) => permits.has(`<${id}> allows ${right}`)) &&
    sources.values().every((id) => permits.has(`<${id}> spares ${right}`)) &&
    sources.values().every((id) => guards.get(id ?? '')?.includes(`spares ${right}`) !== false)
  );
}

import type { Client, Entry } from 'ldapts';
import { causesOf } from '../../base/text/error_causes.ts';
import { LoginThrottle } from '../../base/http/login_throttle.ts';
import { normalDn } from '../../base/text/normal_dn.ts';
import { ProviderError } from './errors.ts';
import type { Ports } from './issuer.ts';
import { bindForLookup, failed, ldapReason, withLdapClient } from './ldap_connection.ts';
import { findGroups } from './ldap_groups.ts';
import { listed, type Mapped } from './mapping.ts';
import type { LdapOptions } from './options.ts';
import { unavailable } from './remote_document.ts';
import { namesInRules } from './rules.ts';
import { dnGroupsKey, findDnGroups, minioDn } from '../store/dn_groups.ts';
import type { DirectoryView } from '../store/directory.ts';

/** Name of the directory in `ExternalIdentity.provider`. */
export const ldapName = 'ldap';
/** Logins that may run at once. Each has a connection of its own. */
const maxRunning = 32;
/** Passwords for one name that may be tried at once. The throttle counts a wrong one only when its answer is there. */
const maxPasswordsOfName = 5;

export interface PasswordLogin {
  readonly username: string;
  readonly password: string;
  /** IP address of the client. */
  readonly address: string;
}

interface Person {
  readonly dn: string;
  /** As the directory spells it, or for MinIO as it was typed. */
  readonly username: string;
  readonly groups: readonly string[];
}

/** Verifies passwords by binding to an LDAP server. */
export class LdapLogins {
  readonly #options: LdapOptions;
  readonly #ports: Ports;
  readonly #throttle: LoginThrottle;
  readonly #running = new Set<{ readonly name: string; readonly password: string }>();

  constructor(options: LdapOptions, ports: Ports) {
    this.#options = options;
    this.#ports = ports;
    this.#throttle = new LoginThrottle(() => ports.clock.monotonicMs());
  }

  /** @throws ProviderError WrongPassword, Throttled, Unavailable, NoRights */
  async verify(login: PasswordLogin): Promise<Mapped> {
    const { username, password, address } = login;
    // A bind with an empty password is an anonymous bind, which succeeds (RFC 4513, 5.1.2).
    if (!/^\P{Cc}{1,256}$/u.test(username) || !/^[^\0]{1,1024}$/.test(password)) throw wrongPassword();
    // Servers ignore case, spaces and more (RFC 4518), so all these spellings share one count.
    const name = username
      .normalize('NFKD')
      .toLowerCase()
      .replace(/[\s\p{M}\p{Cf}]/gu, '');
    const attempt = { address, accessKeyId: name };
    const waitMs = this.#throttle.waitMs(attempt);
    if (waitMs > 0)
      throw new ProviderError(
        'Throttled',
        `too many wrong passwords; wait ${Math.ceil(waitMs / 1000)} s`,
        waitMs,
      );
    const running = { name, password };
    const ofName = [running, ...this.#running].filter((one) => one.name === name);
    if (
      this.#running.size >= maxRunning ||
      new Set(ofName.map((one) => one.password)).size > maxPasswordsOfName
    )
      throw new ProviderError('Throttled', 'too many logins are running; try again', 1000);
    this.#running.add(running);
    const person = await this.#ask(login).finally(() => this.#running.delete(running));
    if (person === undefined) {
      this.#throttle.failed(attempt);
      throw wrongPassword();
    }
    this.#throttle.succeeded(attempt);
    return mapPerson(person, this.#options);
  }

  async #ask(login: PasswordLogin): Promise<Person | undefined> {
    const { url } = this.#options;
    try {
      return await withLdapClient({ ...this.#options, clock: this.#ports.clock }, (client) =>
        this.#authenticate(client, login),
      );
    } catch (error) {
      this.#ports.logger.warn({ url, reason: ldapReason(error) }, "the LDAP server can't be used");
      throw causesOf(error).find((cause) => cause instanceof ProviderError) ?? unavailable();
    }
  }

  async #authenticate(client: Client, { username, password }: PasswordLogin): Promise<Person | undefined> {
    const { InvalidCredentialsError } = await import('ldapts');
    const { userBase, userFilter, nameAttribute, groupBase, groupFilter, isMinio = false } = this.#options;
    await bindForLookup(client, this.#options);
    const filter = fillFilter(userFilter, { username });
    const basesOf = (text: string): string[] =>
      isMinio
        ? text
            .split(';')
            .map((one) => one.trim())
            .filter(Boolean)
        : [text];
    const found: Entry[] = [];
    for (const base of basesOf(userBase)) {
      const { searchEntries } = await client
        .search(base, { filter, attributes: [nameAttribute], sizeLimit: 2 })
        .catch(failed('the search in user_base'));
      found.push(...searchEntries);
    }
    const [entry, second] = found;
    if (second !== undefined)
      this.#ports.logger.warn({ dn: second.dn }, 'user_filter of [ldap] finds several people');
    if (entry === undefined || second !== undefined) return undefined;
    try {
      await client.bind(entry.dn, password);
    } catch (error) {
      if (error instanceof InvalidCredentialsError) return undefined;
      throw error;
    }
    const person = { dn: entry.dn, username: isMinio ? username : nameOf(entry, nameAttribute) };
    if (groupBase === undefined) return { ...person, groups: [] };
    await bindForLookup(client, this.#options);
    const groups: string[] = [];
    for (const base of basesOf(groupBase)) {
      const search = findGroups(client, { base, filter: fillFilter(groupFilter, person) });
      groups.push(...(await search.catch(failed(`the search in group_base for ${entry.dn}`))));
    }
    return { ...person, groups };
  }
}

function wrongPassword(): ProviderError {
  return new ProviderError('WrongPassword', 'the user name or the password is wrong');
}

/** Replaces the placeholders of a filter by values, escaped as RFC 4515 says. */
function fillFilter(filter: string, values: { readonly username: string; readonly dn?: string }): string {
  return filter.replace(/\{(username|dn)\}/g, (_, name: 'username' | 'dn') =>
    (values[name] ?? '').replace(
      /[\0()*\\]/g,
      (one) => `\\${one.charCodeAt(0).toString(16).padStart(2, '0')}`,
    ),
  );
}

function nameOf(entry: Entry, attribute: string): string {
  const [name] = Object.entries(entry).flatMap(([key, values]) =>
    key.toLowerCase() === attribute.toLowerCase() ? [values].flat() : [],
  );
  if (typeof name !== 'string') throw new Error(`${entry.dn} has no '${attribute}'; set name_attribute`);
  return name;
}

function mapPerson(person: Person, { accountId, rules, isMinio = false }: LdapOptions): Mapped {
  const subject = normalDn(person.dn);
  const groups = person.groups.map(normalDn);
  const names = new Set(['*', subject, ...groups]);
  const matching = rules.filter(({ dn }) => names.has(normalDn(dn)));
  return {
    accountId,
    provider: ldapName,
    subject,
    displayName: person.username,
    context: {
      'ldap:user': [isMinio ? minioDn(person.dn) : subject],
      'ldap:username': [person.username],
      ...(isMinio && { [dnGroupsKey]: ['true'] }),
      ...(groups.length === 0 ? {} : { 'ldap:groups': isMinio ? person.groups.map(minioDn) : groups }),
    },
    rights: matching,
    required: namesInRules({ name: ldapName, accountId, rules }, matching),
    evidence: `DN: '${subject}'; groups: ${listed(groups)}`,
  };
}

/** Adds the groups that hold the policies of the person's DNs. */
export async function withAttached(mapped: Mapped, directory: Pick<DirectoryView, 'find'>): Promise<Mapped> {
  const { rights } = mapped;
  const groups = await findDnGroups(directory, mapped);
  // A group stays when its last policy is detached, and must then admit nobody.
  if (
    rights.length === 0 &&
    groups.every((one) => one.attachedPolicies.length + one.inlinePolicies.length === 0)
  )
    return mapped;
  return {
    ...mapped,
    rights: [...rights, { policies: [], groups: groups.map(({ name }) => name), admin: false }],
  };
}

import type { Person, Tokens } from '../../admin/console/api.ts';
import { ApiError, send, unlessRefused, type RequestOptions } from './http.ts';

const storageKey = 's3d.session';

/** Sends requests with the rights of the person who signed in. */
export class Session {
  readonly person: Person;
  readonly #tokens: Tokens;
  readonly #end = new AbortController();
  /** What the login page says after the session has ended. */
  farewell: string | undefined;

  private constructor(person: Person, tokens: Tokens) {
    this.person = person;
    this.#tokens = tokens;
  }

  /** @param login the fields of one of the ways to sign in */
  static async signIn(login: Readonly<Record<string, string | undefined>>): Promise<Session> {
    const body = JSON.stringify(login);
    const answer = await send('/console/session', { method: 'POST', body });
    const { csrf_token, link_token, ...person } = JSON.parse(answer.responseText) as Person & Tokens;
    localStorage.setItem(storageKey, JSON.stringify({ csrf_token, link_token }));
    return new Session(person, { csrf_token, link_token });
  }

  /** Returns the session that this browser began earlier, if it is still valid. */
  static async restore(): Promise<Session | undefined> {
    const stored = localStorage.getItem(storageKey);
    if (stored === null) return undefined;
    const tokens = JSON.parse(stored) as Tokens;
    const request = send('/console/session', { headers: { 'x-csrf-token': tokens.csrf_token } });
    const answer = await unlessRefused(request, 'InvalidSession');
    return answer && new Session(JSON.parse(answer.responseText) as Person, tokens);
  }

  /** Signal that is aborted when the session ends. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  async send(url: string, options: RequestOptions = {}): Promise<XMLHttpRequest> {
    try {
      return await send(url, {
        ...options,
        headers: { ...options.headers, 'x-csrf-token': this.#tokens.csrf_token },
      });
    } catch (error) {
      if (error instanceof ApiError && error.status === 401) this.#end.abort();
      throw error;
    }
  }

  /** Calls a route of the admin listener that answers with JSON. */
  async json<T>(url: string, options?: RequestOptions): Promise<T> {
    return JSON.parse((await this.send(url, options)).responseText) as T;
  }

  /** Posts JSON to a route that answers with JSON. Routes that take no body refuse even an empty object. */
  post<T>(url: string, body?: object, signal?: AbortSignal): Promise<T> {
    return this.json(url, {
      method: 'POST',
      ...(body && { body: JSON.stringify(body) }),
      ...(signal && { signal }),
    });
  }

  /** Opens an answer that has no end, as text. XMLHttpRequest would keep all of it in memory. */
  async stream(url: string, signal: AbortSignal): Promise<ReadableStream<string>> {
    const headers = { 'x-csrf-token': this.#tokens.csrf_token };
    const response = await fetch(url, { headers, signal: AbortSignal.any([signal, this.ended]) });
    const { status, body } = response;
    if (response.ok && body !== null) return body.pipeThrough(new TextDecoderStream());
    if (status === 401) this.#end.abort();
    // A proxy's error isn't JSON.
    const answer = (await response.json().catch(() => ({}))) as Record<string, string>;
    throw new ApiError(answer['message'] ?? `The gateway answered ${status}.`, {
      status,
      code: answer['error'] ?? '',
    });
  }

  /** Returns a URL for elements that can't send headers, such as images and links. */
  link(route: 'content' | 'zip' | 'events', query: Readonly<Record<string, string>> = {}): string {
    return `/console/${route}?${new URLSearchParams({ ...query, token: this.#tokens.link_token }).toString()}`;
  }

  /** Changes the user's password. A session that began with the old one ends. */
  async changePassword(passwords: Readonly<Record<'old_password' | 'new_password', string>>): Promise<void> {
    await this.send('/console/password', { method: 'POST', body: JSON.stringify(passwords) });
    if (this.person.login !== 'password') return;
    this.farewell = 'Your password is changed. Sign in with the new one.';
    this.#end.abort();
  }

  async signOut(): Promise<void> {
    // This browser forgets the session even if the gateway can't be told.
    localStorage.removeItem(storageKey);
    await this.send('/console/session', { method: 'DELETE' });
    this.#end.abort();
  }
}

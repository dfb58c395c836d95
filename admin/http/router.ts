import { Hono, type Context } from 'hono';
import type { z } from 'zod';
import type { AdminEnv } from '../options.ts';
import { requireGrants } from './key_rights.ts';
import { readJson } from './request_body.ts';
import type { AnswerOf, PathNames, Route, Routes } from './route.ts';
import { validBody, validPath, validQuery } from './validation.ts';

type Parsed<R, Part extends string, Default> =
  R extends Record<Part, infer Schema> ? z.output<Schema> : Default;

/** The parts of a request, as the schemas of its route have parsed them. */
interface Parts<Line, R> {
  readonly path: Parsed<R, 'path', Record<PathNames<Line>, string>>;
  readonly query: Parsed<R, 'query', unknown>;
  readonly body: Parsed<R, 'body', unknown>;
}

type Handler<Input, Result> = (input: Input, c: Context<AdminEnv, string>) => Result | Promise<Result>;

/** Serves routes by their description. A handler gets only valid requests, and throws what `errors.ts` answers. */
export class Router<Api extends Routes> extends Hono<AdminEnv> {
  readonly #api: Api;

  constructor(api: Api) {
    super();
    this.#api = api;
  }

  /** Serves a route that takes and answers JSON. */
  serve<Line extends keyof Api & string>(
    line: Line,
    handler: Handler<Parts<Line, Api[Line]>, AnswerOf<Api[Line]>>,
  ): void {
    const route = this.#api[line] as Route;
    this.serveRaw(line, async (parameters, c) => {
      // A change reads its body even if it needs none, because that verifies the request.
      const json = line.startsWith('GET ') ? undefined : await readJson(c, route.maxBodyBytes);
      const body = validBody(json, route) as Parts<Line, Api[Line]>['body'];
      c.status(route.status ?? 200);
      return c.json<object>((await handler({ ...parameters, body }, c)) as object);
    });
  }

  /** Serves a route whose handler reads the body and writes the response itself. */
  serveRaw<Line extends keyof Api & string>(
    line: Line,
    handler: Handler<Omit<Parts<Line, Api[Line]>, 'body'>, Response>,
  ): void {
    const route = this.#api[line] as Route;
    const [method = '', path = ''] = line.split(' ');
    // Only the key of an object can have slashes.
    this.on(method, path.replace(/\{(\w+)\}/g, ':$1').replace(':key', ':key{.+}'), (c) => {
      requireGrants(c, route.grants ?? []);
      const parameters = { path: validPath(c, route), query: validQuery(c, route) };
      return handler(parameters as Parts<Line, Api[Line]>, c);
    });
  }
}

/** Waits for a change, and returns the answer that it is complete. */
export async function done(change: Promise<void>): Promise<{ readonly status: 'done' }> {
  await change;
  return { status: 'done' };
}

/** Waits for an order, and returns the answer that its work goes on in the background. */
export async function accepted(change: Promise<void>): Promise<{ readonly status: 'accepted' }> {
  await change;
  return { status: 'accepted' };
}

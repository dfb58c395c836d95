import { makeRoom } from '../../base/make_room.ts';
import { StepBudget } from '../../auth/step_budget.ts';
import { settingForOrigins, type CorsRule } from './configuration.ts';

/** Number of configurations whose compiled rules are kept. */
const maxConfigurations = 512;
/** Number of comparisons for one request, which take about a millisecond. */
const maxComparisons = 20_000;

/** The CORS headers of a request. */
export interface CrossOriginRequest {
  readonly origin: string;
  readonly method: string;
  /** Different header names from `Access-Control-Request-Headers`, in lower case. */
  readonly headers: readonly string[];
}

type HeaderTest = (name: string, budget: StepBudget) => boolean;
type CompiledRule = CorsRule & { readonly allowsHeader: HeaderTest };

/** Compiles the `cors` settings of buckets once and not for every request. The oldest ones are dropped first. */
export class CorsRules {
  readonly #compiled = new Map<string, readonly CompiledRule[]>();
  /** The setting that counts for a bucket without one. */
  readonly defaultSetting: string | undefined;

  constructor(defaultOrigins: readonly string[] = []) {
    this.defaultSetting = defaultOrigins.length === 0 ? undefined : settingForOrigins(defaultOrigins);
  }

  /**
   * Returns the CORS response headers of the first rule that allows the origin, the method and all headers.
   * With `defaultCors`, the default setting names the origin also for `*`, as browsers demand of requests with credentials.
   * @returns undefined if no rule does.
   * @throws StepsExceededError if the request names so many headers, and the rules so many patterns, that comparing them
   *   would take long.
   */
  answer(
    setting: string,
    request: CrossOriginRequest,
    { defaultCors } = { defaultCors: false },
  ): Record<string, string> | undefined {
    const budget = new StepBudget(maxComparisons);
    for (const rule of this.#of(setting)) {
      budget.spend(rule.allowedOrigins.length);
      const allowedOrigin = rule.allowedOrigins.find((pattern) => matches(pattern, request.origin));
      if (allowedOrigin === undefined || !rule.allowedMethods.includes(request.method)) continue;
      if (request.headers.every((header) => rule.allowsHeader(header, budget))) {
        return answerHeaders(
          rule,
          request,
          allowedOrigin === '*' && !(defaultCors && setting === this.defaultSetting),
        );
      }
    }
    return undefined;
  }

  #of(setting: string): readonly CompiledRule[] {
    const known = this.#compiled.get(setting);
    if (known !== undefined) return known;
    const rules = (JSON.parse(setting) as readonly CorsRule[]).map((rule) => ({
      ...rule,
      allowsHeader: headerTest(rule.allowedHeaders),
    }));
    makeRoom(this.#compiled, maxConfigurations);
    this.#compiled.set(setting, rules);
    return rules;
  }
}

function headerTest(allowedHeaders: readonly string[]): HeaderTest {
  const names = new Set(allowedHeaders.map((pattern) => pattern.toLowerCase()));
  if (names.has('*')) return () => true;
  const patterns = [...names].filter((name) => name.includes('*'));
  return (name, budget) => {
    if (names.has(name)) return true;
    budget.spend(patterns.length);
    return patterns.some((pattern) => matches(pattern, name));
  };
}

function answerHeaders(
  rule: CorsRule,
  request: CrossOriginRequest,
  isForAnyOrigin: boolean,
): Record<string, string> {
  return {
    'access-control-allow-origin': isForAnyOrigin ? '*' : request.origin,
    'access-control-allow-methods': rule.allowedMethods.join(', '),
    ...(request.headers.length === 0 ? {} : { 'access-control-allow-headers': request.headers.join(', ') }),
    ...(rule.exposeHeaders.length === 0
      ? {}
      : { 'access-control-expose-headers': rule.exposeHeaders.join(', ') }),
    ...(rule.maxAgeSeconds === undefined ? {} : { 'access-control-max-age': String(rule.maxAgeSeconds) }),
    ...(isForAnyOrigin ? {} : { 'access-control-allow-credentials': 'true' }),
    vary: 'Origin, Access-Control-Request-Headers, Access-Control-Request-Method',
  };
}

/** Returns whether the text matches a pattern, in which one `*` may stand for any characters. */
function matches(pattern: string, text: string): boolean {
  const at = pattern.indexOf('*');
  if (at < 0) return pattern === text;
  const head = pattern.slice(0, at);
  const tail = pattern.slice(at + 1);
  return text.length >= head.length + tail.length && text.startsWith(head) && text.endsWith(tail);
}

import { given } from '../../base/given.ts';
import { S3Error } from '../errors.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';

/** One `<CORSRule>`. The bucket's `cors` setting is a JSON array of them. */
export interface CorsRule {
  readonly id?: string;
  readonly allowedOrigins: readonly string[];
  readonly allowedMethods: readonly string[];
  readonly allowedHeaders: readonly string[];
  readonly exposeHeaders: readonly string[];
  readonly maxAgeSeconds?: number;
}

const maxRules = 100;
const maxIdLength = 255;
const methods: readonly string[] = ['GET', 'PUT', 'HEAD', 'POST', 'DELETE'];

/** Returns a setting that lets pages of these origins send any request, and read the headers of its answer. */
export function settingForOrigins(allowedOrigins: readonly string[]): string {
  // Browsers don't expand `*` for requests with cookies, and uploads in parts need the ETag.
  const exposeHeaders = ['ETag', 'Content-Range', 'x-amz-version-id', '*'];
  const rule: CorsRule = { allowedOrigins, allowedMethods: methods, allowedHeaders: ['*'], exposeHeaders };
  return JSON.stringify([rule]);
}

/**
 * Parses a `<CORSConfiguration>`.
 * @returns the text that is stored in the bucket's settings.
 * @throws S3Error MalformedXML, InvalidRequest
 */
export function readCorsConfiguration(document: XmlElement): string {
  const rules = document.each('CORSRule', readRule);
  if (rules.length === 0 || rules.length > maxRules) {
    throw malformedXml(`CORSConfiguration must have 1 to ${maxRules} CORSRules`);
  }
  return JSON.stringify(rules);
}

function readRule(rule: XmlElement): CorsRule {
  const id = rule.text('ID');
  if (id !== undefined && id.length > maxIdLength) {
    throw malformedXml(`an ID can have at most ${maxIdLength} characters`);
  }
  const allowedOrigins = rule.texts('AllowedOrigin');
  const allowedMethods = rule.texts('AllowedMethod');
  const allowedHeaders = rule.texts('AllowedHeader');
  const exposeHeaders = rule.texts('ExposeHeader');
  if (allowedOrigins.length === 0 || allowedMethods.length === 0)
    throw malformedXml('a rule needs an allowed origin and an allowed method');
  for (const method of allowedMethods) {
    if (methods.includes(method)) continue;
    throw invalid(`Found unsupported HTTP method in CORS config. Unsupported method is ${method}`);
  }
  for (const origin of allowedOrigins) checkWildcards('AllowedOrigin', origin);
  for (const header of allowedHeaders) checkWildcards('AllowedHeader', header);
  for (const header of exposeHeaders) {
    if (header.includes('*')) {
      throw invalid(
        `ExposeHeader "${header}" contains wildcard. We currently do not support wildcard for ExposeHeader.`,
      );
    }
    if (!/^[!#$%&'+\-.^_`|~0-9A-Za-z]+$/.test(header))
      throw invalid(`ExposeHeader "${header}" is no header.`);
  }
  return {
    allowedOrigins,
    allowedMethods,
    allowedHeaders,
    exposeHeaders,
    ...given({ id, maxAgeSeconds: maxAge(rule.text('MaxAgeSeconds')) }),
  };
}

function maxAge(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^\d{1,9}$/.test(text.trim())) throw malformedXml('MaxAgeSeconds must be a whole number');
  return Number(text);
}

function checkWildcards(name: string, value: string): void {
  if (value.split('*').length > 2) throw invalid(`${name} "${value}" can not have more than one wildcard.`);
}

function invalid(message: string): S3Error {
  return new S3Error('InvalidRequest', message);
}

/** Converts a bucket's `cors` setting to a `<CORSConfiguration>`. */
export function corsConfigurationXml(setting: string): string {
  const rules = (JSON.parse(setting) as readonly CorsRule[]).map((rule) =>
    parent(
      'CORSRule',
      element('ID', rule.id),
      ...rule.allowedMethods.map((method) => element('AllowedMethod', method)),
      ...rule.allowedOrigins.map((origin) => element('AllowedOrigin', origin)),
      ...rule.allowedHeaders.map((header) => element('AllowedHeader', header)),
      ...rule.exposeHeaders.map((header) => element('ExposeHeader', header)),
      element('MaxAgeSeconds', rule.maxAgeSeconds),
    ),
  );
  return root('CORSConfiguration', ...rules);
}

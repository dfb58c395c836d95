import { encodeForListing } from '../http/percent.ts';
import type { RoutingRule, WebsiteConfiguration } from './configuration.ts';

interface WebsiteRequest {
  readonly host: string;
  readonly key: string;
}

/** Target and status of a redirect. */
export interface Redirect {
  readonly location: string;
  readonly status: number;
}

/**
 * Returns the redirect that applies before the object is read: the one for all requests, or that of the first rule that
 * matches the key and has no condition on the status.
 */
export function redirectBefore(website: WebsiteConfiguration, request: WebsiteRequest): Redirect | undefined {
  const { redirectAll } = website;
  if (redirectAll !== undefined) {
    return { status: 301, location: locationOf(encodeForListing(request.key), redirectAll, request.host) };
  }
  const rule = website.rules.find((each) => each.errorStatus === undefined && hasPrefix(each, request.key));
  return rule === undefined ? undefined : redirectBy(rule, request);
}

/**
 * Returns the redirect that replaces an error answer: that of the first rule that matches the key and the answer's
 * status.
 */
export function redirectAfter(
  website: WebsiteConfiguration,
  request: WebsiteRequest & { readonly status: number },
): Redirect | undefined {
  const rule = website.rules.find(
    (each) => each.errorStatus === request.status && hasPrefix(each, request.key),
  );
  return rule === undefined ? undefined : redirectBy(rule, request);
}

function hasPrefix(rule: RoutingRule, key: string): boolean {
  return key.startsWith(rule.keyPrefix ?? '');
}

function redirectBy(rule: RoutingRule, request: WebsiteRequest): Redirect {
  const { replaceKeyWith, replaceKeyPrefixWith, keyPrefix = '' } = rule;
  let path = encodeForListing(request.key);
  if (replaceKeyWith !== undefined) path = ownersText(replaceKeyWith);
  else if (replaceKeyPrefixWith !== undefined) {
    path = ownersText(replaceKeyPrefixWith) + encodeForListing(request.key.slice(keyPrefix.length));
  }
  return { status: rule.status, location: locationOf(path, rule, request.host) };
}

/** Encodes only what can't be in a URL. The owner's text may begin a query or a fragment, such as `#!/`. */
function ownersText(text: string): string {
  return text.toWellFormed().replace(/[^\x21-\x7e]+|["<>\\]/g, encodeURIComponent);
}

/** Returns the redirect from the name of a directory to its index. */
export function redirectToDirectory({ key, host }: WebsiteRequest): Redirect {
  return { status: 302, location: locationOf(`${encodeForListing(key)}/`, {}, host) };
}

/** Leaves out scheme and host unless the owner chose them. Behind a proxy, only the browser knows those that it used. */
function locationOf(path: string, to: Pick<RoutingRule, 'protocol' | 'hostName'>, host: string): string {
  if (to.protocol !== undefined) return `${to.protocol}://${to.hostName ?? host}/${path}`;
  if (to.hostName !== undefined) return `//${to.hostName}/${path}`;
  // After a second slash, browsers would take the visitor's text for another host.
  return `/${path.replace(/^\//, '%2F')}`;
}

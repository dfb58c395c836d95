import type { QueryApi } from '../../auth/query_api.ts';
import { isControlCall } from '../control.ts';
import type { Exchange, S3Env } from '../exchange.ts';
import { Query } from '../http/query.ts';
import { parseResource } from '../resource.ts';
import { isQueryCall } from './query_call.ts';

interface ResourceOptions {
  /** Domain for virtual-hosted-style requests (`bucket.domain`). */
  readonly domain?: string | undefined;
  /** Domain for requests to buckets as websites (`bucket.websiteDomain`). */
  readonly websiteDomain?: string | undefined;
  readonly websiteHosts?: ReadonlySet<string> | undefined;
  readonly queryApi?: QueryApi | undefined;
}

/** Determines the resource of a request (service, bucket or object) and parses the query. */
export function findResource(
  exchange: Exchange,
  { translated }: S3Env['Bindings'],
  options: ResourceOptions,
): void {
  exchange.resource = parseResource(exchange.target.rawPath, {
    host: exchange.headers.get('host'),
    domain: options.domain,
    websiteDomain: options.websiteDomain,
    websiteHosts: options.websiteHosts,
    isControl: translated === undefined && isControlCall(exchange.target.rawPath, exchange.headers),
  });
  exchange.query = exchange.resource.website === true ? Query.empty : Query.parse(exchange.target.rawQuery);
  if (options.queryApi !== undefined && translated === undefined && isQueryCall(exchange)) {
    exchange.isQueryCall = true;
    exchange.query = Query.empty;
  }
}

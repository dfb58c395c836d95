import { html } from 'hono/html';
import type { HtmlEscapedString } from 'hono/utils/html';
import { readableDuration } from '../../base/text/durations.ts';
import { counted } from '../../base/text/counted.ts';
import type { BucketInfo } from '../../backend/backend.ts';
import type { ClusterView, DatabaseView, NodeView } from '../cluster/cluster_view.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Health } from '../cluster/api.ts';
import { examine } from '../cluster/examination.ts';
import { findingsOf, isWhole } from '../cluster/findings.ts';
import { page } from './page.ts';

/** Renders the overview: health, nodes, missing shards, database replicas and the administrator's buckets. */
export async function overviewPage(
  view: ClusterView,
  buckets: readonly BucketInfo[] | undefined,
): Promise<HtmlEscapedString> {
  const [databases, nodes, { health }] = await Promise.all([view.databases(), view.nodes(), examine(view)]);
  const problems = findingsOf(health).filter(({ severity }) => severity !== 'note');
  return page(
    'Overview',
    html`<p class="quiet">Cluster ${view.clusterId}</p>
      <p class="${health.verdict === 'good' ? 'ok' : 'suspect'}">${health.summary}</p>
      ${problems.map(({ problem }) => html`<p class="wrong">${problem}</p>`)}
      ${
        nodes.length === 0
          ? ''
          : html`<h2>Shard nodes</h2>
              ${nodeTable(nodes)}${describeShortage(health)}`
      }
      ${
        databases.length === 0
          ? ''
          : html`<h2>Database replicas</h2>
              ${databaseTable(databases)}`
      }
      <h2>Buckets</h2>
      ${bucketTable(buckets)}`,
  );
}

/** Tells how many objects have missing shards. */
function describeShortage(health: Health): ReturnType<typeof html> {
  const { repair = null } = health;
  if (repair === null) {
    return html`<p class="suspect">The database doesn't answer, so missing shards are unknown.</p>`;
  }
  if (isWhole(health)) return html`<p>Every object has all of its shards.</p>`;
  if (repair.objects === 0) return html``;
  const verb = repair.objects === 1 ? 'has' : 'have';
  return html`<p class="suspect">
    ${counted(repair.objects, 'object')} (${readableBytes(repair.bytes)}) ${verb} fewer shards than promised;
    whole again in about ${readableDuration(repair.eta_s)}.
  </p>`;
}

function nodeTable(nodes: readonly NodeView[]): ReturnType<typeof page> {
  return html`<table>
    <tr>
      <th>Node</th>
      <th>State</th>
      <th class="number">Used</th>
      <th class="number">Free</th>
      <th></th>
    </tr>
    ${nodes.map(
      ({ id, state, usedBytes, freeBytes }) =>
        html`<tr>
          <td>${String(id)}</td>
          <td class="${state}">${state}</td>
          <td class="number">${usedBytes === undefined ? '' : readableBytes(usedBytes)}</td>
          <td class="number">${freeBytes === undefined ? '' : readableBytes(freeBytes)}</td>
          <td>
            ${
              usedBytes === undefined || freeBytes === undefined
                ? ''
                : html`<progress
                    max="${String(usedBytes + freeBytes)}"
                    value="${String(usedBytes)}"
                  ></progress>`
            }
          </td>
        </tr>`,
    )}
  </table>`;
}

function databaseTable(databases: readonly DatabaseView[]): ReturnType<typeof page> {
  return html`<table>
    <tr>
      <th>Replica</th>
      <th>State</th>
      <th>Role</th>
    </tr>
    ${databases.map(
      ({ id, up, role }) =>
        html`<tr>
          <td>${String(id)}</td>
          <td class="${up ? 'up' : 'down'}">${up ? 'up' : 'down'}</td>
          <td class="${role}">${role}</td>
        </tr>`,
    )}
  </table>`;
}

function bucketTable(buckets: readonly BucketInfo[] | undefined): ReturnType<typeof page> {
  if (buckets === undefined) return html`<p class="quiet">This access key may not list them.</p>`;
  if (buckets.length === 0) return html`<p class="quiet">This account has none.</p>`;
  return html`<table>
    <tr>
      <th>Name</th>
      <th>Created</th>
      <th>Access</th>
    </tr>
    ${buckets.map(
      ({ name, createdMs, public: open }) =>
        html`<tr>
          <td class="key"><a href="/browse/${encodeURIComponent(name)}">${name}</a></td>
          <td>${new Date(createdMs).toISOString()}</td>
          <td>${open ? 'public by configuration' : ''}</td>
        </tr>`,
    )}
  </table>`;
}

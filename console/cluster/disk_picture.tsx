import type { VNode } from 'preact';
import type { DataDirectory } from '../../admin/cluster/api.ts';
import type { StoreInfo } from '../../admin/maintenance/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { counted } from '../ui/format.ts';
import { Icon } from '../ui/icon.tsx';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { fillOf, needsAttention, tilesOf, type Condition, type Tile, type TileGroup } from './disk_tiles.ts';
import { Gauge } from './gauge.tsx';
import { scaleOf, sharedDomain, type Scale } from './picture_layout.ts';

/** Each condition has a shape of its own, for those who can't tell the colours apart. */
const icons = { bad: 'close', warn: 'warning', unknown: 'unknown', idle: 'pause', good: 'check' } as const;
const gravestFirst = Object.keys(icons);

/** Card that draws each disk with its state and fill, grouped by host. */
export function DiskPicture(props: {
  readonly store: StoreInfo;
  readonly directories: readonly DataDirectory[];
}): VNode {
  const groups = tilesOf(props.store, props.directories);
  const scale = scaleOf(groups.map(({ tiles }) => tiles.length));
  const domain = sharedDomain(groups.map(({ host }) => host));
  return (
    <section class="card picture" aria-label="Disks">
      <div class="bar">
        <h2>Disks</h2>
        {groups.length > 1 && <small>on {counted(groups.length, 'host')}</small>}
        <Legend groups={groups} store={props.store} />
        <a class="link" href={hrefOf('cluster/disks')}>
          All disks
        </a>
      </div>
      <div
        class={`shelves ${scale}`}
        role="group"
        aria-label="Disks by host"
        tabIndex={scale === 'tiny' ? 0 : undefined}
      >
        {groups.map(({ host, zone, tiles }) => {
          const place = visibleText(zone === undefined ? host : `${host}, zone ${zone}`);
          return (
            <div key={host} class="shelf">
              <h3 class="clip" title={place}>
                <Name text={host.slice(0, host.length - domain.length)} />{' '}
                {zone !== undefined && <small>{visibleText(zone)}</small>}
              </h3>
              <ul aria-label={place}>
                {tiles.map((tile) => (
                  <li key={tile.name}>
                    <Drive tile={tile} scale={scale} />
                  </li>
                ))}
              </ul>
            </div>
          );
        })}
      </div>
    </section>
  );
}

/** Counts the disks in each state, which also explains the icons. Like the verdict, it counts databases apart. */
function Legend(props: { readonly groups: readonly TileGroup[]; readonly store: StoreInfo }): VNode {
  const { db, postgres } = props.store;
  const disks = props.groups
    .flatMap(({ tiles }) => tiles.filter(({ hasObjects }) => hasObjects))
    .sort((a, b) => gravestFirst.indexOf(a.condition) - gravestFirst.indexOf(b.condition));
  const states = Map.groupBy(disks, ({ state, condition }) =>
    condition === 'unknown' ? 'with unknown fill' : state,
  );
  const up = db.filter((one) => one.up).length;
  const entry = (condition: Condition, text: string): VNode => (
    <li class={condition}>
      <Icon name={icons[condition]} />
      {text}
    </li>
  );
  return (
    <ul class="legend bar grow" aria-label="Disks by state">
      {[...states].map(([state, tiles]) => entry((tiles as [Tile])[0].condition, `${tiles.length} ${state}`))}
      {db.length > 0 &&
        postgres !== true &&
        entry(up === db.length ? 'good' : 'bad', `databases: ${up} of ${db.length} up`)}
    </ul>
  );
}

function Drive({ tile, scale }: { readonly tile: Tile; readonly scale: Scale }): VNode {
  const { name, sharers, path, state, condition } = tile;
  const percent = fillOf(tile);
  const users = [name, ...sharers].join(' and ');
  const fill = percent === undefined ? 'fill unknown' : `${percent}% used`;
  const label = visibleText([`${users}: ${state}`, fill, spaceOf(tile) ?? [], path ?? []].flat().join(', '));
  const isBar = scale === 'small' || scale === 'tiny';
  const shortFill = percent === undefined ? [] : `${percent}%`;
  const icon = <Icon name={icons[condition]} />;
  const gauge = <Gauge percent={percent} />;
  return (
    <a
      href={hrefOf('cluster/disks', { filter: name })}
      // Nobody wants to press Tab for each of hundreds of disks.
      tabIndex={isBar && !needsAttention(tile) ? -1 : undefined}
    >
      <span class={`drive ${condition}`} role="img" aria-label={label} title={label}>
        {isBar && (
          <>
            {gauge}
            {condition !== 'good' && icon}
          </>
        )}
        {scale === 'medium' && (
          <>
            <b>
              {icon}
              {name.replace(/^Node /, '').replace(/^Database /, 'DB ')}
            </b>
            <small>{[state === 'up' ? [] : state, shortFill].flat().join(' ') || 'unknown'}</small>
            {gauge}
          </>
        )}
        {scale === 'large' && (
          <>
            <span class="ends">
              <b class="clip">
                <Name text={[name, ...sharers.map((one) => one.replace('Database', 'DB'))].join(' + ')} />
              </b>
              <span class="state">
                {icon}
                {state}
              </span>
            </span>
            {path !== undefined && (
              <small class="clip mount-point">
                <Name text={path.replace(/(?<=.)(?:\/\.s3d\.sys)?(?:\/shards)?\/?$/, '')} />
              </small>
            )}
            {gauge}
            <small class="ends">
              <span>{spaceOf(tile) ?? 'Fill unknown'}</span>
              {percent !== undefined && <b>{percent}%</b>}
            </small>
          </>
        )}
      </span>
    </a>
  );
}

function spaceOf({ free, size }: Tile): string | undefined {
  if (free === null) return undefined;
  return `${readableBytes(free)} free${size === null ? '' : ` of ${readableBytes(size)}`}`;
}

import type { VNode } from 'preact';
import type { GatewayList } from '../../admin/history/api.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { useJson } from '../ui/hooks.ts';
import type { PageProps } from '../ui/pages.tsx';
import { hrefOf, type Route } from '../ui/route.ts';

/** Changes parameters of the address. An empty one is removed. */
export function setParameters(route: Route, changes: Readonly<Record<string, string>>): void {
  const all = Object.entries({ ...Object.fromEntries(route.parameters), ...changes });
  const path = route.page === '' ? route.section : `${route.section}/${route.page}`;
  location.replace(hrefOf(path, Object.fromEntries(all.filter(([, value]) => value !== ''))));
}

/** List whose choice is a parameter of the address. The value of the default is empty. */
export function Choice(props: {
  readonly route: Route;
  readonly name: string;
  readonly label: string;
  readonly options: readonly (readonly [value: string, title: string])[];
}): VNode {
  const { route, name, options } = props;
  const chosen = route.parameters.get(name) ?? '';
  const all = options.some(([value]) => value === chosen) ? options : [...options, [chosen, chosen] as const];
  return (
    <select
      aria-label={props.label}
      value={chosen}
      onChange={({ currentTarget }) => setParameters(route, { [name]: currentTarget.value })}
    >
      {all.map(([value, title]) => (
        <option key={value} value={value}>
          {visibleText(title)}
        </option>
      ))}
    </select>
  );
}

/** Chooses all gateways or one. A store with a single gateway has no such choice. */
export function GatewayChoice({ session, route }: PageProps): VNode | null {
  // The page beside it reports a failure, because it needs the same database.
  const { value } = useJson<GatewayList>(session, '/gateways', 15_000);
  const gateways = (value?.gateways ?? []).toSorted((a, b) =>
    a.name.localeCompare(b.name, 'en', { numeric: true }),
  );
  if (gateways.length < 2 && !route.parameters.has('gateway')) return null;
  const options = gateways.map(
    ({ name, silent }) => [name, silent ? `${name} (not reporting)` : name] as const,
  );
  return <Choice route={route} name="gateway" label="Gateway" options={[['', 'All gateways'], ...options]} />;
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { LogEntry } from '../../admin/diagnostics/terms.ts';
import { counted } from '../ui/format.ts';
import { Filter, hasText } from '../ui/lists.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Empty, Facts, Heading, Name, type Tone } from '../ui/parts.tsx';
import { Choice, GatewayChoice, setParameters } from './choices.tsx';
import { StreamProblems, StreamSwitch, useStream } from './stream.tsx';

const maxRows = 200;
const tones: Readonly<Record<string, Tone>> = { warn: 'warn', error: 'bad', fatal: 'bad' };
const timeFormat = new Intl.DateTimeFormat(undefined, { dateStyle: 'short', timeStyle: 'medium' });
const levels = [
  ['', 'All levels'],
  ['info', 'Info and above'],
  ['warn', 'Warnings and errors'],
  ['error', 'Errors'],
] as const;
const kinds = [
  ['', 'Without S3 requests'],
  ['audit', 'Audit log only'],
  ['all', 'With S3 requests'],
] as const;

/** The recent log of the gateways, newest first. */
export function Logs(props: PageProps): VNode {
  const { session, route } = props;
  const { parameters } = route;
  const query = new URLSearchParams({
    gateway: parameters.get('gateway') ?? 'all',
    level: parameters.get('level') ?? 'debug',
    part: parameters.get('part') ?? 'events',
    limit: '1000',
  });
  const stream = useStream(session, { url: `/diagnostics/logs/follow?${query.toString()}`, repeats: true });
  const [text, setText] = useState(parameters.get('text') ?? '');
  const search = (value: string): void => {
    setText(value);
    setParameters(route, { text: value });
  };
  const lines = stream.items.filter((item) => item.type === 'log');
  const hasSeveral = new Set(lines.map(({ gateway }) => gateway)).size > 1;
  const found = lines
    .filter(({ entry }) => text === '' || hasText(JSON.stringify(text).slice(1, -1), [JSON.stringify(entry)]))
    .reverse()
    .sort((a, b) => Date.parse(b.entry.time) - Date.parse(a.entry.time));
  return (
    <>
      <Heading title="Logs" hint="Recent lines, newest first. A gateway forgets them when it restarts.">
        <StreamSwitch stream={stream} />
      </Heading>
      <div class="bar">
        <Filter label="Search the log" value={text} onInput={search} />
        <Choice route={route} name="level" label="Level" options={levels} />
        <Choice route={route} name="part" label="Kind of lines" options={kinds} />
        <GatewayChoice {...props} />
      </div>
      <StreamProblems stream={stream} />
      {found.length > 0 && (
        <section class="card" aria-label="Log">
          <small>
            {counted(found.length, 'line')}
            {found.length > maxRows && `; these are the newest ${maxRows}`}
          </small>
          {found.slice(0, maxRows).map(({ id, entry, gateway }) => (
            <Line key={id} entry={entry} gateway={hasSeveral ? gateway : undefined} />
          ))}
        </section>
      )}
      {found.length === 0 && stream.isListening && (
        <Empty icon="file" title="No such lines" hint="New lines that fit the filters appear here." />
      )}
    </>
  );
}

function Line({ entry, gateway }: { readonly entry: LogEntry; readonly gateway: string | undefined }): VNode {
  const [isOpen, setOpen] = useState(false);
  const { time, level, msg, ...rest } = entry;
  const fields = Object.entries(rest).map(
    ([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)] as const,
  );
  const gist = fields.map(([name, value]) => `${name}=${value}`).join(' ');
  return (
    <details class="log-line" onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <small>{timeFormat.format(Date.parse(time))}</small>
        <Badge tone={tones[level] ?? 'quiet'}>{level}</Badge>
        {gateway !== undefined && (
          <small>
            <Name text={gateway} />
          </small>
        )}
        <Name text={msg} />
        <small>
          <Name text={gist.length > 120 ? `${gist.slice(0, 120)}…` : gist} />
        </small>
      </summary>
      {isOpen && <Facts rows={[['time', time], ...fields]} />}
    </details>
  );
}

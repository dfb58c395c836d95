import type { VNode } from 'preact';
import { visibleText } from '../../base/text/visible_text.ts';

const paths = {
  bucket: 'M4 7a8 3 0 0 0 16 0A8 3 0 0 0 4 7l2 11a6 2.5 0 0 0 12 0l2-11',
  activity: 'M3 12h4l3-7 4 14 3-7h4',
  disks: 'M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.01M8 16.5h.01',
  lock: 'M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4',
  globe: 'M3 12a9 9 0 0 0 18 0 9 9 0 0 0-18 0h18M12 3q-7 9 0 18 7-9 0-18',
  history: 'M5 8a8 8 0 1 1-1 5M4 3v5h5M12 8v5l3 2',
  edit: 'M4 20l1-5L16 4l4 4L9 19z',
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  check: 'M5 12l5 5 9-10',
  warning: 'M12 4l9 16H3zM12 10v4M12 17h.01',
  unknown: 'M8 9a4 4 0 1 1 6 3.5q-2 1-2 2.5M12 19h.01',
  people: 'M8 8a4 4 0 0 0 8 0 4 4 0 0 0-8 0M4 21a8 6 0 0 1 16 0',
  key: 'M4 16a4 4 0 0 0 8 0 4 4 0 0 0-8 0M11 13l9-9M16 8l3 3',
  policy: 'M12 3l8 3v6q0 6-8 9-8-3-8-9V6zM9 12l2 2 4-4',
  settings: 'M4 7h16M4 17h16M9 4v6M15 14v6',
  folder: 'M3 5h6l2 3h10v11H3z',
  file: 'M6 3h8l5 5v13H6zM14 3v5h5',
  upload: 'M12 15V4M7 9l5-5 5 5M4 16v4h16v-4',
  download: 'M12 4v11M7 10l5 5 5-5M4 16v4h16v-4',
  share: 'M10 5H5v14h14v-5M14 4h6v6M20 4l-9 9',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13',
  plus: 'M12 5v14M5 12h14',
  close: 'M6 6l12 12M18 6L6 18',
  pause: 'M9 5v14M15 5v14',
  play: 'M7 5l12 7-12 7z',
  refresh: 'M19 8a8 8 0 1 0 1 5M20 3v5h-5',
  exit: 'M10 4H5v16h5M10 12h11M17 8l4 4-4 4',
  down: 'M6 9l6 6 6-6',
  up: 'M6 15l6-6 6 6',
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { readonly name: IconName }): VNode {
  return (
    <svg class={`icon icon-${name}`} viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}

export function IconButton(props: {
  readonly icon: IconName;
  readonly label: string;
  readonly onClick: () => void;
}): VNode {
  const label = visibleText(props.label);
  return (
    <button type="button" class="plain" title={label} aria-label={label} onClick={props.onClick}>
      <Icon name={props.icon} />
    </button>
  );
}

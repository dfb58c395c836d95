import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import type { UploadQueue } from '../uploads/queue.ts';
import { hrefOf, type Route } from './route.ts';

export interface PageProps {
  readonly session: Session;
  readonly queue: UploadQueue;
  readonly route: Route;
}

export type View = (props: PageProps) => VNode | null;

export interface Page {
  /** Part of the address after the section. The first page of a section has the empty one. */
  readonly id: string;
  readonly title: string;
  readonly View: View;
}

/** Links to the pages of a section. */
export function Tabs(props: {
  readonly label: string;
  readonly tabs: readonly { readonly title: string; readonly href: string; readonly isCurrent: boolean }[];
}): VNode {
  return (
    <nav class="tabs" aria-label={props.label}>
      {props.tabs.map(({ title, href, isCurrent }) => (
        <a key={href} href={href} aria-current={isCurrent}>
          {title}
        </a>
      ))}
    </nav>
  );
}

/** Shows the tabs of a section, and below them the page that the address names. */
export function Pages({
  pages,
  ...props
}: PageProps & { readonly pages: readonly [Page, ...Page[]] }): VNode {
  const { section, page } = props.route;
  const current = pages.find(({ id }) => id === page) ?? pages[0];
  const tabs = pages.map(({ id, title }) => ({
    title,
    href: hrefOf(id === '' ? section : `${section}/${id}`),
    isCurrent: id === current.id,
  }));
  return (
    <>
      <Tabs label="Pages" tabs={tabs} />
      <current.View {...props} />
    </>
  );
}

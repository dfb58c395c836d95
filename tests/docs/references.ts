import { posix } from 'node:path';

/** Paths of all files, with `/`, and a function that reads one. */
export interface Repository {
  readonly files: readonly string[];
  readonly read: (file: string) => string;
}

/** Reference in a file to something that doesn't exist. */
export interface BrokenReference {
  readonly line: number;
  readonly text: string;
}

/** A page with a folder of the manual, or a name in capitals. Other names, such as `notes.md`, are objects in examples. */
const pageName =
  /(?<![\w*-])((?:(?:docs|deploy|use|operate|reference|internals)\/[\w/-]+|(?:[\w.]+\/)*[A-Z][A-Z\d_]+)\.md)\b(?:#([\w-]+)|`?,? \(?"([A-Z][^"]*)")?/g;

/**
 * Checks a Markdown file against the repository. Each relative link must lead to an existing file or folder, and to a
 * heading if it names one. Each path in backticks that begins with a top-level folder must exist, where `*` stands for
 * any name.
 */
export function findBrokenReferences(file: string, repository: Repository): BrokenReference[] {
  const { files, read } = repository;
  const folders = new Set(files.flatMap(parentsOf));
  const topFolders = new Set(files.filter((path) => path.includes('/')).map((path) => path.split('/')[0]));
  const exists = (path: string): boolean => files.includes(path) || folders.has(path);
  const broken: BrokenReference[] = [];
  for (const [at, line] of withoutBlocks(read(file)).entries()) {
    const refuse = (text: string): number => broken.push({ line: at + 1, text });
    const prose = line.replace(/`[^`]*`/g, '');
    for (const [, target = ''] of prose.matchAll(/\]\(<?([^)\s>]+)>?[^)]*\)/g)) {
      if (/^[a-z][a-z+.-]*:/i.test(target)) continue;
      const [path = '', heading] = target.split('#');
      const found =
        path === '' ? file : posix.normalize(posix.join(posix.dirname(file), path)).replace(/\/$/, '');
      if (!exists(found)) refuse(`the link ${target} leads to nothing`);
      else if (heading !== undefined && found.endsWith('.md') && !anchorsOf(read(found)).has(heading)) {
        refuse(`the link ${target} names a heading that ${found} doesn't have`);
      }
    }
    for (const [, path = ''] of line.matchAll(/`([\w.@*-]+\/[\w.@*/-]*)`/g)) {
      if (!topFolders.has(path.split('/')[0])) continue;
      const wanted = path.replace(/\/$/, '');
      const pattern = new RegExp(`^${wanted.replaceAll('.', '\\.').replaceAll('*', '[^/]*')}$`);
      if (!exists(wanted) && !files.some((name) => pattern.test(name))) refuse(`${path} doesn't exist`);
    }
  }
  return broken;
}

/**
 * Checks the pages that a file names without a link, as messages, comments, charts and alerts do. A name must be the end
 * of a file's path, and a heading after it (`page.md#heading` or `page.md, "Heading"`) must be in that file.
 */
export function findBrokenPageNames(file: string, { files, read }: Repository): BrokenReference[] {
  const text = read(file);
  if (!text.includes('.md')) return [];
  const lines = file.endsWith('.md') ? withoutBlocks(text) : text.split('\n');
  return lines.flatMap((line, at) => {
    const unlinked = line.replace(/\]\([^)]*\)|\w+:\/\/\S+/g, '');
    return [...unlinked.matchAll(pageName)].flatMap(([whole, name = '', anchor, title]) => {
      const end = `/${name.replace(/^(?:\.+\/)+/, '')}`;
      const pages = files.filter((path) => `/${path}`.endsWith(end));
      const heading = anchor ?? (title === undefined ? undefined : anchorOf(title));
      const isThere = pages.some((page) => heading === undefined || anchorsOf(read(page)).has(heading));
      return isThere ? [] : [{ line: at + 1, text: `${whole} leads to nothing` }];
    });
  });
}

/** Returns the pages of the manual to which its table of contents has no link. */
export function findUnlistedPages({ files, read }: Repository): string[] {
  const contents = read('docs/SUMMARY.md');
  return files.filter(
    (path) =>
      /^docs\/(?!SUMMARY).*\.md$/.test(path) && !contents.includes(`](${path.slice('docs/'.length)})`),
  );
}

function parentsOf(path: string): string[] {
  const parts = path.split('/');
  return parts.slice(1).map((_, at) => parts.slice(0, at + 1).join('/'));
}

/** Returns the lines. Those of fenced blocks are empty. */
function withoutBlocks(markdown: string): string[] {
  let fence: string | undefined;
  return markdown.split('\n').map((line) => {
    const marker = /^ *(`{3,}|~{3,})/.exec(line)?.[1];
    if (fence === undefined) fence = marker;
    else if (marker?.startsWith(fence) === true) fence = undefined;
    else return '';
    return marker === undefined ? line : '';
  });
}

/** Returns the anchors that GitHub creates for the headings. */
function anchorsOf(markdown: string): Set<string> {
  const headings = withoutBlocks(markdown).flatMap((line) => /^#{1,6} +(.*?) *$/.exec(line)?.[1] ?? []);
  return new Set(headings.map(anchorOf));
}

function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-');
}

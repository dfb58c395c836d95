import { readlinkSync, watch, type FSWatcher } from 'node:fs';
import { basename, dirname, isAbsolute, join, parse, sep } from 'node:path';

/** Like the system, gives up on a path with more links than this. */
const maxLinks = 40;

interface WatchOptions {
  readonly onChange: () => void;
  /** Called for a directory that can't be watched. */
  readonly onError: (directory: string, error: unknown) => void;
}

/**
 * Reports changes of what the paths lead to, without polling. certbot and Kubernetes replace a symbolic link instead of
 * writing to the file, so every link on the way is watched too. After a change the paths may lead elsewhere, and the
 * caller must watch them again.
 * @param paths absolute paths of files, which need not exist
 * @returns a function that ends the watch
 */
export function watchPaths(paths: readonly string[], { onChange, onError }: WatchOptions): () => void {
  const entries = paths.flatMap(entriesOnPath);
  const watchers: FSWatcher[] = [];
  for (const [directory, inside] of Map.groupBy(entries, (entry) => dirname(entry))) {
    // An event with the directory's own name says that it was moved or removed.
    const names = new Set([directory, ...inside].map((entry) => basename(entry)));
    try {
      const watcher = watch(directory, { persistent: false }, (_event, name) => {
        if (name === null || names.has(name)) onChange();
      });
      watchers.push(watcher.on('error', (error) => onError(directory, error)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') onError(directory, error);
    }
  }
  // A link that was replaced before its directory was watched caused no event.
  if (paths.flatMap(entriesOnPath).join('\0') !== entries.join('\0')) onChange();
  return () => watchers.forEach((watcher) => watcher.close());
}

/** Returns the symbolic links that a path passes, and then its file or the first entry that is missing. */
function entriesOnPath(path: string): string[] {
  const links: string[] = [];
  const names = path.split(sep);
  let reached = parse(path).root;
  for (let name = names.shift(); name !== undefined && links.length < maxLinks; name = names.shift()) {
    const entry = join(reached, name);
    let target: string;
    try {
      target = readlinkSync(entry);
    } catch (error) {
      reached = entry;
      // EINVAL means that the entry is no link. Whoever reads the file reports the other errors.
      if ((error as NodeJS.ErrnoException).code === 'EINVAL') continue;
      break;
    }
    links.push(entry);
    names.unshift(...target.split(sep));
    if (isAbsolute(target)) reached = parse(target).root;
  }
  return [...links, reached];
}

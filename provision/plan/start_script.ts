import { shellQuote } from '../../server/config/command_line.ts';

/**
 * Returns the script `start` of a host's folder. With it, the command is the same on each host, and the folder may be
 * anywhere. The wait of `-detach` ends because s3d gives up a start that finds no cluster.
 */
export function startScript(host: string): string {
  return `#!/bin/sh
# Starts the gateway, the shard nodes and the database of ${host}. Further arguments go to s3d.
#   start            runs in the foreground, for a service manager
#   start -detach    returns once s3d is ready; its log is s3d.log, and its process ID is in s3d.pid
cd "$(dirname "$0")" || exit
[ "$1" = -detach ] || exec s3d -config cluster.toml -node-host ${shellQuote(host)} "$@"
shift
printed=$(mktemp) || exit
trap 'rm -f "$printed"' EXIT
lines=$(cat s3d.log 2> /dev/null | wc -l)
nohup sh ./start "$@" < /dev/null > "$printed" 2>> s3d.log &
until grep -q '^s3d ready' "$printed"; do
  if ! kill -0 $! 2> /dev/null; then
    echo "s3d did not start on ${host}; its log is $PWD/s3d.log" >&2
    tail -n +$((lines + 1)) s3d.log | grep -v '^{' >&2
    wait $! && exit 1
    exit
  fi
  sleep 1
done
echo $! > s3d.pid
cat "$printed"
`;
}

const leastPort = 1024;
const mostPort = 65_535;

/** Adds `shift` to a port. After the last port, it continues with 1024, the first port that needs no privileges. */
export function movePort(port: number, shift: number): number {
  const count = mostPort - leastPort + 1;
  return leastPort + ((((port + shift - leastPort) % count) + count) % count);
}

/** Adds `shift` to the ports of a database. */
export function movePorts<T extends { readonly port: number; readonly raft_port: number }>(
  db: T,
  shift: number,
): T {
  if (shift === 0) return db;
  return { ...db, port: movePort(db.port, shift), raft_port: movePort(db.raft_port, shift) };
}

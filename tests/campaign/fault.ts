/** A fault that a nemesis can inject. */
export interface Fault {
  readonly name: string;
  /** How often it is injected in relation to the others, an integer; default: 1. */
  readonly weight?: number;
  /** Whether it takes several minutes, so that only a long campaign draws it unless it is asked for. */
  readonly isLong?: boolean;
  /** @throws FaultNotPossibleError if nothing happened */
  run(): Promise<void>;
}

/** Thrown by a fault that can't happen at the moment, for example because there is no leader that it could kill. */
export class FaultNotPossibleError extends Error {
  override readonly name = 'FaultNotPossibleError';
}

/**
 * Returns the requested faults; default: all.
 * @param only names, separated by commas
 * @throws RangeError for an unknown name; the message lists the known ones
 */
export function chosen<Kind extends Fault>(faults: readonly Kind[], only: string | undefined): Kind[] {
  if (only === undefined) return [...faults];
  const names = only.split(',').map((name) => name.trim());
  for (const name of names) {
    if (!faults.some((fault) => fault.name === name)) {
      throw new RangeError(
        `no fault is called '${name}' here: ${faults.map((fault) => fault.name).join(', ')}`,
      );
    }
  }
  return faults.filter(({ name }) => names.includes(name));
}

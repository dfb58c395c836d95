/** Classes of errors that keep their class when they pass between threads. Any other error keeps only its fields. */
export type ErrorKinds = readonly (abstract new (...args: never[]) => Error)[];

/** An error as plain data. A message would drop the class and the code from the error itself. */
export interface ErrorFields {
  /** Names of its class and of the classes above that. */
  readonly classes: readonly string[];
  readonly name: string;
  readonly message: string;
  readonly stack: string | undefined;
  /** Its other fields with primitive values, such as `code`. */
  readonly details: Readonly<Record<string, unknown>>;
  readonly cause: ErrorFields | undefined;
}

const maxCauses = 8;

export function fieldsOf(thrown: unknown, causes = maxCauses): ErrorFields {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const classes: string[] = [];
  for (let at: unknown = Object.getPrototypeOf(error); at instanceof Error; at = Object.getPrototypeOf(at))
    classes.push(at.constructor.name);
  const details = Object.entries(error).filter(([, value]) =>
    ['string', 'number', 'bigint', 'boolean'].includes(typeof value),
  );
  const cause = error.cause === undefined || causes === 0 ? undefined : fieldsOf(error.cause, causes - 1);
  const { name, message, stack } = error;
  return { classes, name, message, stack, details: Object.fromEntries(details), cause };
}

/** Makes the error again, with the nearest of its classes that is among `kinds`. */
export function errorOf(fields: ErrorFields, kinds: ErrorKinds = []): Error {
  const { classes, name, message, stack, details, cause } = fields;
  const error = new Error(message, cause && { cause: errorOf(cause, kinds) });
  const [kind] = classes.flatMap((wanted) => kinds.filter((one) => one.name === wanted));
  if (kind !== undefined) Object.setPrototypeOf(error, kind.prototype as Error);
  return Object.assign(error, details, { name, stack });
}

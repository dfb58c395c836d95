/** Wraps a pure function whose argument is often the same as in the call before, such as the current second. */
export function rememberLast<Input extends string | number, Output>(
  compute: (input: Input) => Output,
): (input: Input) => Output {
  let last: { readonly input: Input; readonly output: Output } | undefined;
  return (input) => {
    if (last?.input !== input) last = { input, output: compute(input) };
    return last.output;
  };
}

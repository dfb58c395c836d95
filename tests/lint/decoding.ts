/**
 * Rules for oxlint about input. Node's decoders turn what isn't UTF-8 into U+FFFD without a word, which changes secrets and
 * names. Parsers and schemas take a hundred times the memory of their input, which ends the process.
 */

interface Node {
  readonly type: string;
  readonly name?: string;
  readonly property?: Node;
}

interface Call extends Node {
  readonly callee: Node;
  readonly arguments: readonly Node[];
}

interface Context {
  readonly sourceCode: { getText(node: Node): string };
  report(problem: { readonly node: Node; readonly message: string }): void;
}

const message =
  "This hides bytes that aren't UTF-8. Use decodeText for text from users, or ownText for what programs wrote (base/files/text_file.ts).";

/** The rule sees no types, so `toString()` counts unless it is called on a query or on an optional value. */
function decodesSilently({ callee, arguments: args }: Call, { sourceCode }: Context): boolean {
  const has = (pattern: RegExp, nodes: readonly Node[]): boolean =>
    nodes.some((node) => pattern.test(sourceCode.getText(node)));
  const utf8 = /['"]utf-?8['"]/i;
  switch (callee.property?.name ?? callee.name) {
    case 'readFile':
    case 'readFileSync':
    case 'createReadStream':
    case 'setEncoding':
      return has(utf8, args);
    case 'toString':
      return args.length > 0 ? has(utf8, args) : !has(/query|params|\?\./i, [callee]);
    case 'String':
      return has(/^(?:await )?(?:readFile|readWhole|buffer\(|Buffer\.(?:from|concat))/, args);
    case 'TextDecoder':
    case 'StringDecoder':
      return !has(/fatal: true/, args);
    case 'json':
    case 'text':
      return (
        has(/\breq\.(?:raw\.)?\w+$/, [callee]) || has(/^(?:process\.stdin|(?:c\.env\.)?incoming)$/, args)
      );
    default:
      return false;
  }
}

function create(context: Context): Record<string, (node: Call) => void> {
  const check = (node: Call): void => {
    if (decodesSilently(node, context)) context.report({ node, message });
  };
  return { CallExpression: check, NewExpression: check };
}

const unboundedMessage =
  'A small document can fill the memory here. Use parseJson, parseCbor and checkShape (base/parsing), or readXml (s3/xml/read.ts).';

function parsesUnbounded({ callee, arguments: args }: Call, { sourceCode }: Context): boolean {
  const method = callee.property?.name;
  if (method === 'json') return args.length === 0;
  return method === 'safeParse' || (method === 'parse' && sourceCode.getText(callee) === 'JSON.parse');
}

function createBounded(context: Context): Record<string, (node: Call) => void> {
  const report = (node: Node): void => context.report({ node, message: unboundedMessage });
  return {
    CallExpression(node) {
      if (parsesUnbounded(node, context)) report(node);
    },
    ImportDeclaration(node) {
      const parsers = /\bdecode\w*\b.*'(?:cborg|@msgpack\/msgpack)'|'fast-xml-parser'/is;
      if (parsers.test(context.sourceCode.getText(node))) report(node);
    },
  };
}

// ts-unused-exports:disable-next-line
export default {
  meta: { name: 's3d' },
  rules: { 'decode-text': { create }, 'bounded-parse': { create: createBounded } },
};

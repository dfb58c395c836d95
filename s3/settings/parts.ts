/** Migration of settings that are lists. Each part is carried whole or named, because without one of its conditions it would apply to more. */
import type { XmlElement } from '../xml/read.ts';
import { parent } from '../xml/write.ts';
import type { MigrationSource } from './setting.ts';

interface Part {
  /** Words for the part in the report. */
  readonly name: string;
}

export interface XmlPart extends Part {
  readonly element: XmlElement;
  readonly xml: string;
}

/** Returns the children of one name, each named by its place and its ID. */
export function partsOf(list: XmlElement, child: string, noun = 'rule'): XmlPart[] {
  return list.all(child).map((element, at) => {
    const id = element.text('ID') ?? element.text('Id') ?? element.text('Key') ?? '';
    const name = `${noun} ${at + 1}${id === '' ? '' : ` ('${id.slice(0, 64)}')`}`;
    return { name, element, xml: parent(child, element.contentXml()) };
  });
}

export function xmlOf(parts: readonly XmlPart[]): string {
  return parts.map(({ xml }) => xml).join('');
}

/** Returns the parts that this store accepts together, in their order, and reports the others. */
export async function acceptedParts<P extends Part>(
  parts: readonly P[],
  documentOf: (parts: readonly P[]) => string,
  { note, problemOf }: Pick<MigrationSource, 'note' | 'problemOf'>,
): Promise<P[]> {
  const sift = async (some: readonly P[], before: readonly P[] | undefined): Promise<P[]> => {
    const [first] = some;
    if (first === undefined) return [];
    const problem = await problemOf(documentOf([...(before ?? []), ...some]));
    if (problem === undefined) return [...some];
    if (some.length === 1) {
      note(`${first.name} is left out (${problem})`);
      return [];
    }
    const half = Math.ceil(some.length / 2);
    const left = await sift(some.slice(0, half), before);
    return [...left, ...(await sift(some.slice(half), before && [...before, ...left]))];
  };
  // The first round needs only small documents. The second finds what is wrong only together, such as an ID used twice.
  return sift(await sift(parts, undefined), []);
}

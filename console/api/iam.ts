import { textOf } from './http.ts';
import type { Session } from './session.ts';

type Fields = Readonly<Record<string, string | undefined>>;

/** Calls an action of the IAM API, and returns its answer. Undefined fields are left out. */
export async function iam(session: Session, action: string, fields: Fields = {}): Promise<Document> {
  const form = new URLSearchParams({ Action: action, Version: '2010-05-08' });
  for (const [name, value] of Object.entries(fields)) if (value !== undefined) form.set(name, value);
  const { responseXML } = await session.send('/console/iam', {
    method: 'POST',
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: form.toString(),
  });
  if (responseXML === null) throw new Error('The answer of the gateway is not valid XML.');
  return responseXML;
}

/** Calls an action that lists, page by page, and returns the elements that `selector` matches. */
export async function iamList(
  session: Session,
  {
    action,
    fields,
    selector,
  }: { readonly action: string; readonly fields?: Fields; readonly selector: string },
): Promise<Element[]> {
  const elements: Element[] = [];
  let Marker: string | undefined;
  do {
    const page = await iam(session, action, { ...fields, MaxItems: '1000', Marker });
    elements.push(...page.querySelectorAll(selector));
    Marker = page.querySelector('Marker')?.textContent;
  } while (Marker !== undefined);
  return elements;
}

/** Returns a policy document of an answer. One that is stored on a single line is indented. */
export function documentOf(answer: Document, element: string): string {
  const text = decodeURIComponent(textOf(answer, element));
  return text.trim().includes('\n') ? text : JSON.stringify(JSON.parse(text), undefined, 2);
}

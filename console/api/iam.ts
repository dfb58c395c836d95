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

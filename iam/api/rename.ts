import { arnOf } from '../store/arns.ts';
import type { IamCall } from './call.ts';
import { refuseWidening } from './escalation.ts';
import { newNameRule, pathRule, subjects } from './subjects.ts';

/** Runs UpdateUser or UpdateGroup. The caller needs the permission for the old ARN and for the new one. */
export async function rename(call: IamCall, kind: 'user' | 'group'): Promise<undefined> {
  const newName = call.parameters.optional(`New${subjects[kind].word}Name`, newNameRule);
  const newPath = call.parameters.optional('NewPath', pathRule);
  await call.edit(kind, { mayHaveParts: true }, (entity) => {
    const fields = { name: newName ?? entity.name, path: newPath ?? entity.path };
    call.authorize(arnOf(kind, { ...entity, ...fields }), { entity });
    if ('keys' in entity) refuseWidening(call.credential, entity);
    return fields;
  });
}

import { isSameName } from '../store/checks.ts';
import type { Kind } from '../store/entities.ts';
import type { IamActions } from './call.ts';
import { pageOf } from './paging.ts';
import { tagOf } from './shapes.ts';
import { subjects } from './subjects.ts';

export function tagActions(kind: Exclude<Kind, 'group'>): IamActions {
  const { word } = subjects[kind];
  return {
    async [`Tag${word}`](call) {
      const tags = call.parameters.tags();
      await call.edit(kind, { tags }, (entity) => ({
        tags: [...entity.tags.filter((old) => !tags.some(({ key }) => isSameName(key, old.key))), ...tags],
      }));
      return undefined;
    },

    async [`Untag${word}`](call) {
      const tagKeys = call.parameters.list('TagKeys', { max: 128, maxMembers: 50 });
      await call.edit(kind, { tagKeys }, (entity) => ({
        tags: entity.tags.filter((old) => !tagKeys.some((key) => isSameName(key, old.key))),
      }));
      return undefined;
    },

    async [`List${word}Tags`](call) {
      const { items, next } = pageOf(call.parameters, (await call.read(kind)).tags, ({ key }) => key);
      return { Tags: items.map(tagOf), ...next };
    },
  };
}

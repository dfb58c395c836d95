import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { tagsOf } from '../../api/object.ts';
import { s3 } from '../../api/s3.ts';
import { TagFields, type Pair } from '../../ui/tag_fields.tsx';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { useLoaded } from '../../ui/hooks.ts';
import { Facts } from '../../ui/parts.tsx';
import { EditButton, Section, type DrawerProps } from './section.tsx';
import { xmlOf } from '../../api/xml.ts';

const maxTags = 10;

export function Tags({ session, object, show }: DrawerProps): VNode {
  const tags = useLoaded((signal) => tagsOf(session, { ...object, signal }), []);
  const save = async (pairs: readonly Pair[]): Promise<void> => {
    const body = xmlOf('Tagging', { TagSet: { Tag: pairs.map(([Key, Value]) => ({ Key, Value })) } });
    await s3(session, { ...object, query: { tagging: '' }, method: 'PUT', body });
    tags.reload();
    show(undefined);
  };
  const edit = (): void =>
    show(<TagDialog tags={tags.value ?? []} onSave={save} onClose={() => show(undefined)} />);
  return (
    <Section
      title="Tags"
      loaded={tags}
      needs={object.versionId === undefined ? 's3:GetObjectTagging' : 's3:GetObjectVersionTagging'}
      action={tags.isLoaded && <EditButton subject="tags" onClick={edit} />}
    >
      {(rows) => (rows.length === 0 ? <p class="quiet">None</p> : <Facts rows={rows} />)}
    </Section>
  );
}

function TagDialog(props: {
  readonly tags: readonly Pair[];
  readonly onSave: (tags: readonly Pair[]) => Promise<void>;
  readonly onClose: () => void;
}): VNode {
  const [pairs, setPairs] = useState(props.tags);
  return (
    <Dialog title="Edit tags" onClose={props.onClose}>
      <Form verb="Save" onSubmit={() => props.onSave(pairs)}>
        <TagFields pairs={pairs} onInput={setPairs} max={maxTags} />
        <small>
          Use letters, digits, spaces and + - = . _ : / @. Lifecycle rules and policies can depend on tags.
        </small>
      </Form>
    </Dialog>
  );
}

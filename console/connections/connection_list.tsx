import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { Connection, ConnectionName } from '../../admin/connections/api.ts';
import { ApiError } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { Code } from '../ui/code.tsx';
import { DestroyForm, Dialog } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Alert, Empty, Name, Table } from '../ui/parts.tsx';
import { ConnectionDialog } from './connection_dialog.tsx';
import { textOf, type Variant } from './fields.ts';

/** Lists, adds, changes and removes the connections of some kinds. */
export function ConnectionList(props: {
  readonly session: Session;
  readonly title: string;
  readonly variants: readonly Variant[];
  readonly emptyHint: string;
  /** Says what ends when one is removed. */
  readonly loss: string;
}): VNode {
  const { session, title, variants } = props;
  const [dialog, setDialog] = useState<VNode>();
  const onLoaded = useRef<(() => void) | undefined>(undefined);
  const loaded = useLoaded(async () => {
    const { connections } = await session
      .json<{ connections: Connection[] }>('/connections')
      .finally(onLoaded.current);
    return connections.filter(({ kind }) => variants.some((variant) => variant.kind === kind));
  }, []);
  const close = (): void => setDialog(undefined);
  const change = async ({ kind, name }: ConnectionName, table?: object, query = ''): Promise<void> => {
    const request =
      table === undefined ? { method: 'DELETE' } : { method: 'PUT', body: JSON.stringify(table) };
    await session.send(`/connections/${kind}/${encodeURIComponent(name)}${query}`, request);
    // Until the list is current, "Change" would open the former settings, and save them again.
    await new Promise<void>((resolve) => {
      onLoaded.current = resolve;
      loaded.reload();
    });
    close();
  };
  const edit = (variant: Variant, existing?: Connection): void => {
    // A provider may be down, or a policy may come later, so the same table is stored at the second attempt.
    let warnedOf: string | undefined;
    const save = async (table: Connection['table']): Promise<void> => {
      const { kind } = variant;
      const name = existing?.name ?? (textOf(table['name']) || kind);
      if (
        existing === undefined &&
        loaded.value?.some((one) => one.kind === kind && one.name === name) === true
      )
        throw new Error(`There already is one named ${name}.`);
      await change(
        { kind, name },
        { ...(variant.ruleFields && { account_id: session.person.account_id }), ...table },
        `?strict=${String(JSON.stringify(table) !== warnedOf)}`,
      ).catch((error: unknown) => {
        if (!(error instanceof ApiError) || error.code !== 'CheckFailed') throw error;
        warnedOf = JSON.stringify(table);
        throw new Error(`Not saved: ${error.message}. To keep it as it is, save again.`);
      });
    };
    setDialog(<ConnectionDialog variant={variant} existing={existing} onSave={save} onClose={close} />);
  };
  const remove = (one: Connection): void =>
    setDialog(
      <Dialog title={`Remove ${one.name}?`} onClose={close}>
        <DestroyForm verb="Remove" name={one.name} onConfirmed={() => change(one)}>
          <p>{props.loss}</p>
        </DestroyForm>
      </Dialog>,
    );
  const show = (one: Connection): void =>
    setDialog(
      <Dialog title={one.name} class="large" onClose={close}>
        <Code label="Settings" text={JSON.stringify(one.table, undefined, 2)} />
      </Dialog>,
    );
  const row = (one: Connection): VNode[] => {
    const { name, table, source, problem, warnings = [] } = one;
    const variant = variants.find(({ kind, fixed }) => kind === one.kind && fixed['type'] === table['type']);
    return [
      <Name text={name} />,
      <Name text={variant?.title ?? ''} />,
      problem === null ? (
        <>
          <Name text={textOf(table['url'] ?? table['issuer'] ?? table['servers'])} />
          {warnings.map((warning) => (
            <Alert key={warning} message={warning} />
          ))}
        </>
      ) : (
        <Alert message={`Ignored: ${problem}`} />
      ),
      <Name text={source === 'file' ? 'Config file' : 'Console or API'} />,
      <div>
        {problem === null && <IconButton icon="file" label={`Show ${name}`} onClick={() => show(one)} />}
        {source === 'runtime' && problem === null && variant !== undefined && (
          <IconButton icon="edit" label={`Change ${name}`} onClick={() => edit(variant, one)} />
        )}
        {source === 'runtime' && (
          <IconButton icon="trash" label={`Remove ${name}`} onClick={() => remove(one)} />
        )}
      </div>,
    ];
  };
  const buttons = variants.map((variant) => (
    <button onClick={() => edit(variant)}>Add {variant.title}</button>
  ));
  return (
    <>
      <When loaded={loaded}>
        {(all) =>
          all.length === 0 ? (
            <Empty icon="globe" title={`No ${title.toLowerCase()} yet`} hint={props.emptyHint}>
              {buttons}
            </Empty>
          ) : (
            <Table title={title} columns={['Name', 'Kind', 'Address', 'Set by', '']} rows={all.map(row)}>
              {buttons}
            </Table>
          )
        }
      </When>
      {dialog}
    </>
  );
}

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { hasCode, textOf } from '../../api/http.ts';
import { s3, s3Xml, type ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { useAction, useLoaded, type Loaded } from '../../ui/hooks.ts';
import { Alert } from '../../ui/parts.tsx';
import { bypassHeader } from '../delete/removal.ts';
import { EditButton, Section, type DrawerProps } from './section.tsx';
import { exactTime, localTime } from '../times.ts';
import { xmlOf } from '../../api/xml.ts';

const dayMs = 86_400_000;

interface Retention {
  /** `GOVERNANCE`, `COMPLIANCE`, or empty for none. */
  readonly mode: string;
  readonly until: string;
}

/** Shows the retention and the legal hold of one version, if its bucket has object lock. */
export function Lock({ session, object, show }: DrawerProps): VNode | null {
  const retention = useLock(session, { ...object, setting: 'retention' });
  const hold = useLock(session, { ...object, setting: 'legal-hold' });
  const holding = useAction();
  const isKnown = [retention, hold].every(({ isLoaded, error }) => isLoaded || error !== undefined);
  if (!isKnown || retention.value === 'no lock' || hold.value === 'no lock') return null;
  const current = {
    mode: textOf(retention.value ?? null, 'Mode'),
    until: textOf(retention.value ?? null, 'RetainUntilDate'),
  };
  const isHeld = textOf(hold.value ?? null, 'Status') === 'ON';
  const toggleHold = async (): Promise<void> => {
    const body = xmlOf('LegalHold', { Status: isHeld ? 'OFF' : 'ON' });
    await s3(session, { ...object, method: 'PUT', query: { 'legal-hold': '' }, body });
    hold.reload();
  };
  const save = async ({ mode, until }: Retention, bypasses: boolean): Promise<void> => {
    const body = xmlOf('Retention', mode === '' ? {} : { Mode: mode, RetainUntilDate: until });
    const headers = bypasses ? bypassHeader : {};
    await s3(session, { ...object, method: 'PUT', query: { retention: '' }, headers, body });
    retention.reload();
    show(undefined);
  };
  const edit = (): void =>
    show(<RetentionDialog current={current} onSave={save} onClose={() => show(undefined)} />);
  return (
    <>
      <Section
        title="Retention"
        loaded={retention}
        needs="s3:GetObjectRetention"
        action={retention.isLoaded && <EditButton subject="retention" onClick={edit} />}
      >
        {() =>
          current.mode === '' ? (
            <p class="quiet">None</p>
          ) : (
            <p>
              {isActive(current) ? 'Protected until' : 'Ended on'} {exactTime(current.until)} ({current.mode})
            </p>
          )
        }
      </Section>
      <Section
        title="Legal hold"
        loaded={hold}
        needs="s3:GetObjectLegalHold"
        action={
          hold.isLoaded && (
            <button class="plain" aria-disabled={holding.isBusy} onClick={() => holding.run(toggleHold)}>
              {isHeld ? 'Lift the hold' : 'Place a hold'}
            </button>
          )
        }
      >
        {() => (
          <>
            <p class={isHeld ? '' : 'quiet'} role="status">
              {isHeld ? 'On. Nobody can delete this version until the hold is lifted.' : 'Off'}
            </p>
            <Alert message={holding.error} />
          </>
        )}
      </Section>
    </>
  );
}

/** Loads a setting of object lock. It is null if the version has none. */
function useLock(
  session: Session,
  { setting, ...object }: ObjectName & { readonly setting: string },
): Loaded<Document | null | 'no lock'> {
  return useLoaded(async (signal) => {
    try {
      return await s3Xml(session, { ...object, query: { [setting]: '' }, signal });
    } catch (error) {
      if (hasCode(error, 'NoSuchObjectLockConfiguration')) return null;
      if (hasCode(error, 'InvalidRequest')) return 'no lock';
      throw error;
    }
  }, []);
}

function isActive({ until }: Retention): boolean {
  return Date.parse(until) > Date.now();
}

function RetentionDialog(props: {
  readonly current: Retention;
  readonly onSave: (retention: Retention, bypasses: boolean) => Promise<void>;
  readonly onClose: () => void;
}): VNode {
  const { current } = props;
  const activeMode = isActive(current) ? current.mode : '';
  const [mode, setMode] = useState(activeMode || 'GOVERNANCE');
  const [shown] = useState(
    localTime(activeMode === '' ? Date.now() + 30 * dayMs : Date.parse(current.until)),
  );
  const submit = async (field: (name: string) => string): Promise<void> => {
    const untilMs = Date.parse(field('until'));
    // The field has no milliseconds, so an unchanged date would shorten the retention.
    const isSame = activeMode !== '' && untilMs === Date.parse(shown);
    const until = mode === '' || isSame ? current.until : new Date(untilMs).toISOString();
    const bypasses = field('bypass') !== '';
    await props.onSave({ mode, until }, bypasses).catch((error: unknown) => {
      if (!(error instanceof Error && error.message.includes('protected by object lock'))) throw error;
      const hint = activeMode === 'COMPLIANCE' ? '' : ', unless you bypass governance retention';
      throw new Error(`This retention can only be extended${hint}.`, { cause: error });
    });
  };
  const modes = {
    GOVERNANCE: 'People with a special right can lift it (GOVERNANCE)',
    COMPLIANCE: 'Nobody can lift it (COMPLIANCE)',
    '': 'No retention',
  };
  return (
    <Dialog title="Edit retention" onClose={props.onClose}>
      <Form verb="Save" onSubmit={submit}>
        <fieldset disabled={activeMode === 'COMPLIANCE'}>
          <legend>Protect this version from deletion</legend>
          {Object.entries(modes).map(([value, label]) => (
            <label>
              <input type="radio" name="mode" checked={mode === value} onChange={() => setMode(value)} />
              {label}
            </label>
          ))}
        </fieldset>
        {mode !== '' && (
          <label>
            Until
            <input name="until" type="datetime-local" step={1} required defaultValue={shown} />
          </label>
        )}
        {activeMode === 'GOVERNANCE' && (
          <label>
            <input name="bypass" type="checkbox" />
            Bypass governance retention, to shorten, remove or change it
          </label>
        )}
        {mode === 'COMPLIANCE' && (
          <>
            <p class="notice warn">
              Until that date, nobody can delete this version or its bucket, or shorten the time. Not even an
              administrator can.
            </p>
            <label>
              <input type="checkbox" required />I understand that this can't be undone
            </label>
          </>
        )}
      </Form>
    </Dialog>
  );
}

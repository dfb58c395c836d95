import type { VNode } from 'preact';
import type { Session } from './api/session.ts';
import { readableTime } from './ui/format.ts';
import { Facts, Heading } from './ui/parts.tsx';
import { currentTheme, setTheme } from './ui/theme.ts';

/** Shows the settings of this browser, the session, and the keyboard commands. */
export function Preferences({ session: { person } }: { readonly session: Session }): VNode {
  return (
    <>
      <Heading title="Preferences" hint="These apply to this browser." />
      <section class="card bar">
        <h2 class="grow">Theme</h2>
        <select
          aria-label="Theme"
          value={currentTheme()}
          onChange={(event) => setTheme(event.currentTarget.value)}
        >
          <option value="system">System</option>
          <option value="light">Light</option>
          <option value="dark">Dark</option>
        </select>
      </section>
      <div class="tiles">
        <section class="card">
          <h2>Session</h2>
          <Facts
            rows={[
              ['User', person.display_name],
              person.login === 'key' ? ['Access key', person.access_key_id] : ['ARN', person.arn],
              ['Account', person.account_id],
              ['Region', person.region],
              ['Expires', readableTime(person.expires)],
            ]}
          />
        </section>
        <section class="card">
          <h2>Keyboard in a bucket</h2>
          <Facts
            rows={[
              ['Move', '↑ ↓, Page Up, Page Down, Home, End'],
              ['Open', 'Enter'],
              ['Parent folder', 'Backspace'],
              ['Select', 'Space'],
              ['Delete', 'Delete'],
            ]}
          />
        </section>
      </div>
    </>
  );
}

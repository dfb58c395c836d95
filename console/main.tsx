import { render } from 'preact';
import { messageOf } from './api/http.ts';
import { finishProviderLogin } from './api/provider_login.ts';
import { Session } from './api/session.ts';
import { Login } from './login.tsx';
import { Shell } from './shell.tsx';
import { keepFocus } from './ui/focus.ts';
import { currentTheme, setTheme } from './ui/theme.ts';

function showLogin(messages: { readonly error?: string; readonly notice?: string | undefined } = {}): void {
  render(<Login {...messages} onSession={showSections} />, document.body);
}

function showSections(session: Session): void {
  session.ended.addEventListener('abort', () => showLogin({ notice: session.farewell }));
  render(<Shell session={session} />, document.body);
}

// By default the browser opens a dropped file, which would end running uploads.
for (const type of ['dragover', 'drop'] as const) {
  window.addEventListener(type, (event) => {
    if (event.dataTransfer?.types.includes('Files') === true) event.preventDefault();
  });
}

keepFocus();
try {
  setTheme(currentTheme());
  const session = await (location.pathname === '/console/callback'
    ? finishProviderLogin()
    : Session.restore());
  if (session === undefined) showLogin();
  else showSections(session);
} catch (error) {
  showLogin({ error: messageOf(error) });
}

import type { VNode } from 'preact';

/** Fields of a form that ask twice for a new password. */
export function NewPassword(): VNode {
  return (
    <>
      <label>
        New password
        <input name="new" type="password" required minLength={8} autocomplete="new-password" />
      </label>
      <label>
        Repeat it
        <input name="again" type="password" required autocomplete="new-password" />
      </label>
    </>
  );
}

/** Returns the password in these fields, or throws if they differ. */
export function newPasswordOf(field: (name: string) => string): string {
  if (field('new') !== field('again')) throw new Error('The two new passwords differ.');
  return field('new');
}

import { isSamePassword, passwordLength } from '../login/passwords.ts';
import { LoginRefusedError, QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { actorOf } from '../store/audit.ts';
import type { User } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { refuseWidening } from './escalation.ts';
import { noSuchEntity } from './subjects.ts';

const orSelf = { orSelf: true };

export const loginProfileActions: IamActions = {
  async CreateLoginProfile(call) {
    const mustChange = call.parameters.boolean('PasswordResetRequired') ?? false;
    const hash = await newHash(call, 'Password');
    const changed = await call.edit('user', orSelf, (user, { nowMs }) => {
      refuseWidening(call.credential, user);
      if (user.loginProfile === undefined) return { loginProfile: { hash, mustChange, createdMs: nowMs } };
      throw new QueryError('EntityAlreadyExists', `The user ${user.name} has a login profile already.`);
    });
    return describeProfile(changed);
  },

  GetLoginProfile: async (call) => describeProfile(await call.read('user', orSelf)),

  async UpdateLoginProfile(call) {
    const mustChange = call.parameters.boolean('PasswordResetRequired');
    const hash = call.parameters.has('Password') ? await newHash(call, 'Password') : undefined;
    await call.edit('user', orSelf, (user) => {
      refuseWidening(call.credential, user);
      const old = profileOf(user);
      return { loginProfile: { ...old, hash: hash ?? old.hash, mustChange: mustChange ?? old.mustChange } };
    });
    return undefined;
  },

  async DeleteLoginProfile(call) {
    await call.edit('user', orSelf, (user) => {
      profileOf(user);
      return { loginProfile: undefined };
    });
    return undefined;
  },

  async ChangePassword(call) {
    if (call.parameters.has('UserName')) {
      throw new QueryError(
        'ValidationError',
        "ChangePassword is for the caller's own password. Use UpdateLoginProfile.",
      );
    }
    const self = await call.read('user', orSelf);
    refuseWidening(call.credential, self);
    const oldHash = profileOf(self).hash;
    const password = call.parameters.required('OldPassword');
    await requirePassword(call, self, password);
    if (isSamePassword(password, call.parameters.required('NewPassword')))
      throw new QueryError('PasswordPolicyViolation', 'The new password must differ from the old one.');
    const hash = await newHash(call, 'NewPassword');
    await call.edit('user', orSelf, (user) => {
      const old = profileOf(user);
      if (old.hash !== oldHash)
        throw new QueryError('AccessDenied', 'The password was changed in the meantime.');
      return { loginProfile: { ...old, hash, mustChange: false } };
    });
    return undefined;
  },
};

async function requirePassword({ options, signed }: IamCall, user: User, password: string): Promise<void> {
  const { accountId, name } = user;
  const guess = { password, accountId, name, hash: profileOf(user).hash, address: signed.client };
  const { isRight, waitMs } = await options.checkGuess(guess);
  if (waitMs > 0) {
    throw new QueryError(
      'Throttling',
      `Too many wrong passwords; try again in ${Math.ceil(waitMs / 1000)} seconds.`,
    );
  }
  if (!isRight) throw new LoginRefusedError('The old password is wrong.', actorOf(signed));
}

/** Hashing is slow, so it happens outside the transaction, and only for a caller who has the permission. */
async function newHash(call: IamCall, parameter: string): Promise<string> {
  const password = call.parameters.required(parameter);
  await call.read('user', orSelf);
  const { min, max } = passwordLength;
  if (password.length >= min && password.length <= max) return call.options.passwords.hash(password);
  throw new QueryError('PasswordPolicyViolation', `A password must have ${min} to ${max} characters.`);
}

function profileOf(user: User): NonNullable<User['loginProfile']> {
  if (user.loginProfile === undefined) throw noSuchEntity('login profile of the user', user.name);
  return user.loginProfile;
}

function describeProfile(user: User): Fields {
  const { createdMs, mustChange } = profileOf(user);
  return {
    LoginProfile: { UserName: user.name, CreateDate: new Date(createdMs), PasswordResetRequired: mustChange },
  };
}

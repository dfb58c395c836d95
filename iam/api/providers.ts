/** OIDC providers that roles can trust. */
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import { arnOf } from '../store/arns.ts';
import type { IamActions } from './call.ts';
import { detailsOf } from './shapes.ts';

const clientIdRule = { max: 255 };

export const providerActions: IamActions = {
  async CreateOpenIDConnectProvider(call) {
    const { parameters } = call;
    const refused = ['ContextProvider', 'IdentityCenterInstanceArn'].find((name) => parameters.has(name));
    if (refused !== undefined)
      throw new QueryError('NotImplemented', `s3d doesn't have the parameter ${refused}.`);
    const url = parameters.required('Url', { max: 255, pattern: /^https?:\/\/[^\s?#@]+$/ });
    // Anybody on the way could replace the keys of such a provider, and the server would fetch from any internal address.
    if (url.startsWith('http:') && !call.credential.admin) {
      throw new QueryError('AccessDenied', 'Only an administrator may add a provider without HTTPS.');
    }
    const provider = await call.create('provider', {
      name: url.slice(url.indexOf('//') + 2),
      path: '/',
      url,
      clientIds: [...new Set(parameters.list('ClientIDList', { ...clientIdRule, maxMembers: 100 }))],
      thumbprints: thumbprintsOf(parameters),
      tags: parameters.tags(),
    });
    return { OpenIDConnectProviderArn: arnOf('provider', provider), ...detailsOf(provider) };
  },

  async GetOpenIDConnectProvider(call) {
    const provider = await call.read('provider');
    return {
      Url: provider.url.replace(/^https:\/\//, ''),
      ClientIDList: provider.clientIds,
      ThumbprintList: provider.thumbprints,
      CreateDate: new Date(provider.createdMs),
      ...detailsOf(provider),
    };
  },

  async ListOpenIDConnectProviders(call) {
    call.authorize('*');
    const providers = await Array.fromAsync(call.directory.list('provider', { accountId: call.accountId }));
    return { OpenIDConnectProviderList: providers.map((provider) => ({ Arn: arnOf('provider', provider) })) };
  },

  DeleteOpenIDConnectProvider: (call) => call.delete('provider', () => ({})),

  async AddClientIDToOpenIDConnectProvider(call) {
    const id = call.parameters.required('ClientID', clientIdRule);
    await call.edit('provider', {}, ({ clientIds }) => ({ clientIds: [...new Set([...clientIds, id])] }));
    return undefined;
  },

  async RemoveClientIDFromOpenIDConnectProvider(call) {
    const id = call.parameters.required('ClientID', clientIdRule);
    await call.edit('provider', {}, ({ clientIds }) => ({
      clientIds: clientIds.filter((one) => one !== id),
    }));
    return undefined;
  },

  async UpdateOpenIDConnectProviderThumbprint(call) {
    const thumbprints = thumbprintsOf(call.parameters);
    await call.edit('provider', {}, () => ({ thumbprints }));
    return undefined;
  },
};

function thumbprintsOf(parameters: Parameters): string[] {
  return parameters.list('ThumbprintList', { min: 40, max: 40, maxMembers: 5 });
}

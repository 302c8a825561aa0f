/** Helpers that bind a function or a controller command to the API that it serves. */

import { stackOf } from '../../../common/errors.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api, VersionRange } from '../../../protocol/schema/message.ts'
import type { ControllerCommand } from '../../controller/commands/command.ts'
import type { Requester } from '../../controller/commands/envelope.ts'
import { clientOf, type Call as RequestCall, type Handler as RequestHandler } from '../../requests/call.ts'
import { type Permissions, unrestricted } from '../../security/authorizer.ts'
import { type Access, asForwardedClient, type ErrorResponse } from './access.ts'
import type { BrokerServices } from './services.ts'

export type Call<Response> = RequestCall<Response, BrokerServices>
export type Handler = RequestHandler<BrokerServices>

/** The type of an API's access declaration. */
export type AccessTo<A> = A extends Api<infer Q, infer R> ? Access<StructValue<Q>, StructInput<R>> : never

export interface ServeOptions<Request = never, Response = unknown> {
  /** Set for an API that brokers forward to each other. It builds the response to a sender that is not a broker. */
  readonly forwardingDenial?: NoInfer<ErrorResponse<Request, Response>>
  readonly versions?: VersionRange
  readonly advertised?: VersionRange
}

export function permissionsOf<Response>(call: Call<Response>, apiName: string): Permissions {
  const { authorizer } = call.broker
  if (!authorizer.isEnabled) return unrestricted
  const { principal, address } = clientOf(call)
  return authorizer.permissionsOf(principal, address, apiName)
}

/** Serves every released version of the API unless `options` narrows the range. `access.ts` has the declarations. */
export function serve<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  access: NoInfer<Access<StructValue<Q>, StructInput<R>>>,
  handle: (request: StructValue<Q>, call: Call<StructInput<R>>, permissions: Permissions) => void,
  options: ServeOptions<StructValue<Q>, StructInput<R>> = {},
): Handler {
  const released = {
    min: api.versions.min,
    max: api.latestVersionUnstable ? api.versions.max - 1 : api.versions.max,
  }
  const versions = options.versions ?? released
  const authorize: typeof handle = (request, call, permissions) => {
    if (permissions === unrestricted) handle(request, call, permissions)
    else access(request, call, permissions, handle)
  }
  const { forwardingDenial } = options
  const proceed =
    forwardingDenial === undefined ? authorize : asForwardedClient(api.name, forwardingDenial, authorize)
  const authorizeAndHandle = (request: StructValue<Q>, call: Call<StructInput<R>>): void =>
    proceed(request, call, permissionsOf(call, api.name))
  return {
    api: api as unknown as Api,
    versions,
    advertised: options.advertised ?? versions,
    // The dispatcher decodes with this API's schema, so the request has this type.
    handle: authorizeAndHandle as unknown as Handler['handle'],
  }
}

/** Authorizes the API's requests and forwards them to the active controller. */
export function serveByController<Q extends Fields, R extends Fields>(
  command: ControllerCommand<Q, R>,
  access: NoInfer<Access<StructValue<Q>, StructInput<R>>>,
  mapResponse: (response: StructInput<R>, apiVersion: number) => StructInput<R> = (response) => response,
): Handler {
  return serve(command.api, access, (request, call) => {
    const { broker, apiVersion } = call
    const pending = broker.controller.call(command, apiVersion, request, requesterOf(call))
    replyAsync(
      call,
      pending.then((response) => mapResponse(response, apiVersion)),
    )
  })
}

export function requesterOf(call: Pick<Call<never>, 'connection' | 'forwardedFor' | 'clientId'>): Requester {
  const { principal, address } = clientOf(call)
  return { principal, clientId: call.clientId, clientAddress: address }
}

/** Responds with the promise's result. A rejection is handled as in `continueAfter`. */
export function replyAsync<Response>(call: Call<Response>, pending: Promise<Response>): void {
  continueAfter(call, pending, (body) => call.reply(body))
}

/** Continues a request when `work` resolves. A rejection is a bug: it is logged and closes the connection. */
export function continueAfter<Response, Result>(
  call: Call<Response>,
  work: Promise<Result>,
  next: (result: Result) => void,
): void {
  work.then(next, (error: unknown) => {
    const text = stackOf(error)
    call.broker.world.log.error('Request failed with an internal error', { error: text })
    call.disconnect('internal error')
  })
}

/** Helpers that bind a function or a controller command to the API that it serves. */
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api, VersionRange } from '../../../protocol/schema/message.ts'
import type { ControllerCommand } from '../../controller/command.ts'
import type { Call as RequestCall, Handler as RequestHandler } from '../../requests/call.ts'
import type { BrokerServices } from './services.ts'

export type Call<Response> = RequestCall<Response, BrokerServices>
export type Handler = RequestHandler<BrokerServices>

export interface ServeOptions {
  readonly versions?: VersionRange
  readonly advertised?: VersionRange
}

/** Serves every released version of the API unless `options` narrows the range. */
export function serve<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  handle: (request: StructValue<Q>, call: Call<StructInput<R>>) => void,
  options: ServeOptions = {},
): Handler {
  const released = {
    min: api.versions.min,
    max: api.latestVersionUnstable ? api.versions.max - 1 : api.versions.max,
  }
  const versions = options.versions ?? released
  return {
    api: api as unknown as Api,
    versions,
    advertised: options.advertised ?? versions,
    // The dispatcher decodes with this API's schema, so the request has this type.
    handle: handle as unknown as Handler['handle'],
  }
}

/** Forwards the API's requests to the active controller. */
export function serveByController<Q extends Fields, R extends Fields>(
  command: ControllerCommand<Q, R>,
  mapResponse: (response: StructInput<R>, apiVersion: number) => StructInput<R> = (response) => response,
): Handler {
  return serve(command.api, (request, call) => {
    const { broker, apiVersion } = call
    const pending = broker.controller.call(command, apiVersion, request)
    replyAsync(
      call,
      pending.then((response) => mapResponse(response, apiVersion)),
    )
  })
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
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    call.broker.world.log.error('Request failed with an internal error', { error: text })
    call.disconnect('internal error')
  })
}

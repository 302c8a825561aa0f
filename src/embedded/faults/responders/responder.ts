/** Binds an API to the error response that a fault injects for it. */
import { controllerCommands } from '../../../broker/handlers/controller-commands.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'

export interface ErrorContext {
  readonly code: number
  readonly apiVersion: number
  /** Used by responses that have an error message field. */
  readonly message: string
}

export interface ErrorResponder {
  readonly api: Api
  readonly respond: (request: unknown, context: ErrorContext) => unknown
}

export function responder<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  // Importing the handlers' `ErrorResponse` would add the whole broker to the published declarations.
  errorResponse: (
    request: StructValue<Q>,
    code: number,
    message: string,
    apiVersion: number,
  ) => StructInput<R>,
): ErrorResponder {
  return {
    api: api as unknown as Api,
    // The request was decoded with this API's schema.
    respond: (request, { code, message, apiVersion }) =>
      errorResponse(request as StructValue<Q>, code, message, apiVersion),
  }
}

/** Controller commands build their own error responses. */
export function commandResponder<Q extends Fields, R extends Fields>(api: Api<Q, R>): ErrorResponder {
  const command = controllerCommands.find((candidate) => candidate.api.key === api.key)
  if (command === undefined) throw new Error(`${api.name} is not a controller command`)
  return {
    api: api as unknown as Api,
    respond: (request, { code, message }) =>
      command.errorResponse(request as StructValue<Fields>, code, message),
  }
}

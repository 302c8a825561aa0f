/** Finds the error response of an API that is known only at run time. */
import { errorMessage } from '../../protocol/error-messages.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { ErrorResponseOf } from '../requests/dispatcher.ts'
import type { ErrorResponse } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { controllerCommands } from './controller-commands.ts'

const byApiName = errorResponses as unknown as Readonly<Record<string, ErrorResponse<unknown, unknown>>>

export const anyErrorResponse: ErrorResponseOf = (api, request, code, apiVersion) => {
  if (api.key === saslHandshake.key) return { errorCode: code, mechanisms: [] }
  const build =
    byApiName[api.name] ?? controllerCommands.find((one) => one.api.key === api.key)?.errorResponse
  // The request was decoded with this API's schema.
  return build?.(request as never, code, errorMessage(code), apiVersion) ?? null
}

/** Logs a connection in with SaslHandshake and SaslAuthenticate (KIP-152). Calling it again re-authenticates (KIP-368). */
import { bestEffort } from '../../common/errors.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import { scramSha256, scramSha512 } from '../../protocol/scram-mechanisms.ts'
import type { Random } from '../../runtime/random.ts'
import { formatBearerMessage, SEPARATOR } from './oauthbearer-messages.ts'
import { formatPlainMessage } from './plain-messages.ts'
import { SaslError } from './sasl-error.ts'
import type { CustomSaslOptions, OAuthBearerOptions, SaslOptions } from './sasl-options.ts'
import { authenticateScram, type Exchange } from './scram-client.ts'

/** Sends one request and resolves with its response. SaslHandshake and SaslAuthenticate need version 1 or later. */
export type SaslRequest = <Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  body: StructInput<Q>,
) => Promise<StructValue<R>>

export interface SaslSession {
  /** The broker closes the connection at the first request after this time. 0 means never. */
  readonly sessionLifetimeMs: number
}

/**
 * Rejects with a `SaslError` if the login is refused. Errors of `request` and of a token provider pass through.
 * Reuse the `options` object: salted passwords are cached with it.
 */
export function authenticate(
  request: SaslRequest,
  options: SaslOptions,
  world: { readonly random: Random },
): Promise<SaslSession> {
  return logIn(request, options.mechanism, (exchange) => {
    switch (options.mechanism) {
      case 'plain':
        return exchange(formatPlainMessage(options.username, options.password))
      case 'scram-sha-256':
        return authenticateScram(exchange, scramSha256, options, world.random)
      case 'scram-sha-512':
        return authenticateScram(exchange, scramSha512, options, world.random)
      case 'oauthbearer':
        return authenticateBearer(exchange, options)
      default:
        throw new SaslError('sasl.mechanism must be plain, scram-sha-256, scram-sha-512 or oauthbearer')
    }
  })
}

/** Like `authenticate`, for the application's own mechanism. */
export function authenticateCustom(
  request: SaslRequest,
  options: CustomSaslOptions,
  broker: { readonly host: string; readonly port: number },
): Promise<SaslSession> {
  return logIn(request, options.mechanism, (exchange) => options.authenticate({ ...broker, exchange }))
}

async function logIn(
  request: SaslRequest,
  mechanism: string,
  run: (exchange: Exchange) => Promise<unknown>,
): Promise<SaslSession> {
  await handshake(request, mechanism.toUpperCase())
  let sessionLifetimeMs = 0
  await run(async (authBytes) => {
    const response = await request(saslAuthenticate, { authBytes })
    if (response.errorCode !== errorCode.NONE)
      throw new SaslError(response.errorMessage || errorName(response.errorCode))
    sessionLifetimeMs = Number(response.sessionLifetimeMs)
    return response.authBytes
  })
  return { sessionLifetimeMs }
}

async function handshake(request: SaslRequest, mechanism: string): Promise<void> {
  const response = await request(saslHandshake, { mechanism })
  switch (response.errorCode) {
    case errorCode.NONE:
      return
    case errorCode.UNSUPPORTED_SASL_MECHANISM:
      throw new SaslError(
        `the listener does not enable ${mechanism}; set sasl.mechanism to one of ${response.mechanisms.join(', ')}`,
        'UNSUPPORTED_SASL_MECHANISM',
      )
    case errorCode.ILLEGAL_SASL_STATE:
      throw new SaslError(
        'the listener does not use SASL; set security.protocol to PLAINTEXT or SSL, or connect to another port',
        'ILLEGAL_SASL_STATE',
      )
    default:
      throw new SaslError(`SaslHandshake failed with ${errorName(response.errorCode)}`)
  }
}

async function authenticateBearer(exchange: Exchange, options: OAuthBearerOptions): Promise<void> {
  const message = formatBearerMessage(await options.oauthBearerProvider())
  if (message === null)
    throw new SaslError('the OAuth token or one of its extensions is empty or contains invalid characters')
  const challenge = (await exchange(message)).toString()
  if (challenge === '') return
  // A challenge describes an error. The broker fails the login once the client has acknowledged it.
  const refused = new SaslError(
    `the broker refused the OAuth token: ${challenge}; its audit log has the reason`,
  )
  // The broker responds to this with a failure, which says less than the challenge.
  await bestEffort(exchange(Buffer.from(SEPARATOR)))
  throw refused
}

/**
 * The interface between the dispatcher and the handlers.
 *
 * A handler completes its `Call` exactly once, immediately or later. Handlers are not async functions, because the hot
 * paths cannot afford a promise per request. `Services` is the part of the broker that the code behind a call uses.
 */
import type { Api, VersionRange } from '../../protocol/schema/message.ts'
import type { RecordsMemory } from '../../storage/log/append/append-outcome.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { ResponsePart } from '../network/exchange.ts'

export interface Client {
  readonly principal: string
  readonly address: string
  readonly softwareName: string
}

/** The client whose rights and behaviour apply to a request. */
export function clientOf({
  forwardedFor,
  connection,
}: Pick<Call<never>, 'forwardedFor' | 'connection'>): Client {
  const { principal, softwareName, socket } = connection
  return forwardedFor ?? { principal, address: socket.remoteAddress, softwareName }
}

/** A request in flight. */
export interface Call<Response, Services = unknown> {
  readonly apiVersion: number
  readonly clientId: string | null
  readonly connection: ClientConnection
  /** Set if `connection` is that of a broker, which has received the request at a shared address. */
  readonly forwardedFor?: Client | undefined
  readonly broker: Services
  /** Sends the response. `sent` is called when the socket has taken the bytes or has closed. */
  reply(body: Response, sent?: () => void): void
  /** Sends the frame that `encode` returns ahead of the response. `sent` is as in `reply`. */
  sendInterim(encode: () => ResponsePart[], sent: () => void): void
  /** Completes a request that gets no response, such as Produce with acks=0. */
  completeWithoutResponse(): void
  /** Closes the connection, as Kafka does when no response can carry the error. */
  disconnect(reason: string): void
  /** Keeps the request's buffer from being reused. Returns a function that releases it, to be called once. */
  keepFrame(): () => void
  /** The memory that holds the request, for a user that must retain it after the release. */
  readonly memory: RecordsMemory
}

export interface SupportedApi {
  readonly api: Api
  readonly versions: VersionRange
  /** The versions listed in ApiVersions. They differ from `versions` only for Produce (KAFKA-18659). */
  readonly advertised: VersionRange
}

/** A handler with its request and response types erased. */
export interface Handler<Services> extends SupportedApi {
  readonly handle: (request: unknown, call: Call<unknown, Services>) => void
}

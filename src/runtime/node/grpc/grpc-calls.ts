/**
 * Multiplexes the calls to one peer over a long-lived gRPC stream. A unary call per request would block each
 * side's event loop for about 0.5 ms and delay produce requests.
 *
 * Each message starts with a correlation id field from `quorum.proto`, and responses may arrive in any order.
 * If the stream breaks, the calls in flight fail and are not retried here, because they may have arrived.
 */

import {
  type Client,
  type ClientDuplexStream,
  connectivityState,
  type ServerDuplexStream,
  status,
} from '@grpc/grpc-js'
import { messageOf } from '../../../common/errors.ts'
import type { Clock, Timer } from '../../clock.ts'
import { limits } from '../../limits.ts'
import { PeerCallError, type PeerHandlers } from '../../peers.ts'

/** The path of the method in `quorum.proto`. */
export const COMMAND = '/sluice.quorum.v1.SluiceQuorum/Command'

/** A message starts with the protobuf tag of a fixed32 field. */
const FIXED32_WIRE_TYPE = 5
const CORRELATION_ID = (15 << 3) | FIXED32_WIRE_TYPE
const FAILED_CORRELATION_ID = (14 << 3) | FIXED32_WIRE_TYPE
const HEADER_BYTES = 5
const BODY_BYTES_MAX = limits.peerMessageBytesMax - HEADER_BYTES

const EMPTY = Buffer.alloc(0)
/** The serializer and deserializer for gRPC. Messages are encoded elsewhere. */
export const identity = (bytes: Buffer): Buffer => bytes

function encodeFrame(field: number, id: number, body: Buffer): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt8(field)
  header.writeUInt32LE(id, 1)
  return Buffer.concat([header, body])
}

/** Serves the calls on a stream that a peer has opened. */
export function serveCalls(handle: PeerHandlers['onCall'], stream: ServerDuplexStream<Buffer, Buffer>): void {
  const reply = (field: number, id: number, body: Buffer): void => {
    // Stop reading requests from a peer that does not read its responses.
    if (stream.writable && !stream.cancelled && !stream.write(encodeFrame(field, id, body))) stream.pause()
  }
  stream.on('drain', () => stream.resume())
  stream.on('end', () => stream.end())
  stream.on('data', (message: Buffer) => {
    if (message.length < HEADER_BYTES || message[0] !== CORRELATION_ID) {
      const details = 'a request must begin with its correlation id'
      stream.emit('error', { code: status.INVALID_ARGUMENT, details })
      return
    }
    const id = message.readUInt32LE(1)
    handle(message.subarray(HEADER_BYTES)).then(
      (body) =>
        body.length <= BODY_BYTES_MAX
          ? reply(CORRELATION_ID, id, body)
          : reply(FAILED_CORRELATION_ID, id, EMPTY),
      () => reply(FAILED_CORRELATION_ID, id, EMPTY),
    )
  })
}

/** Rejects if the first connection attempt fails or times out. */
function connected(client: Client, limitMs: number): Promise<void> {
  const channel = client.getChannel()
  const untilMs = Date.now() + limitMs
  return new Promise((resolve, reject) => {
    const check = (): void => {
      const state = channel.getConnectivityState(true)
      if (state === connectivityState.READY) resolve()
      else if (state === connectivityState.TRANSIENT_FAILURE || state === connectivityState.SHUTDOWN)
        reject(new Error('the connection failed'))
      else
        channel.watchConnectivityState(state, untilMs, (timeout) => {
          if (timeout === undefined) check()
          else reject(timeout)
        })
    }
    check()
  })
}

interface PendingCall {
  readonly resolve: (response: Buffer) => void
  readonly reject: (error: PeerCallError) => void
  readonly deadline: Timer
}

/** The calls to one address. After a connection failure it calls `onClosed` and cannot be reused. */
export class PeerCalls {
  readonly #name: string
  readonly #client: Client
  readonly #clock: Clock
  readonly #onClosed: () => void
  readonly #inFlight = new Map<number, PendingCall>()
  #stream: ClientDuplexStream<Buffer, Buffer> | null = null
  #lastId = 0
  #isClosed = false

  constructor(name: string, client: Client, clock: Clock, onClosed: () => void) {
    this.#name = name
    this.#client = client
    this.#clock = clock
    this.#onClosed = onClosed
  }

  /** See `PeerNetwork.call`. */
  async call(request: Buffer, deadlineMs: number): Promise<Buffer> {
    const untilMs = this.#clock.monotonicMs() + deadlineMs
    // Reported as possibly sent, so that the caller does not retry it.
    if (request.length > BODY_BYTES_MAX) throw this.#callError('the request is too large')
    const stream = this.#stream ?? (await this.#connect(Math.min(deadlineMs, limits.peerConnectMs)))
    return new Promise((resolve, reject) => {
      this.#lastId = (this.#lastId + 1) >>> 0
      const id = this.#lastId
      const remainingMs = Math.max(0, untilMs - this.#clock.monotonicMs())
      const deadline = this.#clock.schedule(remainingMs, () => {
        this.#inFlight.delete(id)
        reject(this.#callError(`timed out after ${deadlineMs} ms`))
      })
      this.#inFlight.set(id, { resolve, reject, deadline })
      stream.write(encodeFrame(CORRELATION_ID, id, request))
    })
  }

  close(): void {
    this.#close('the connection was closed')
  }

  async #connect(limitMs: number): Promise<ClientDuplexStream<Buffer, Buffer>> {
    try {
      await connected(this.#client, limitMs)
      if (this.#isClosed) throw new Error('the connection was closed')
    } catch (error) {
      const reason = messageOf(error)
      this.#close(reason)
      throw new PeerCallError(`${this.#name} cannot be reached: ${reason}`, false)
    }
    // Another call may have waited for the same connection.
    this.#stream ??= this.#open()
    return this.#stream
  }

  #open(): ClientDuplexStream<Buffer, Buffer> {
    const stream = this.#client.makeBidiStreamRequest(COMMAND, identity, identity)
    stream.on('data', (message: Buffer) => this.#received(message))
    stream.on('error', (error: Error) => this.#close(error.message))
    stream.on('end', () => this.#close('the peer closed the stream'))
    return stream
  }

  #received(message: Buffer): void {
    if (message.length < HEADER_BYTES) {
      this.#close('the response is malformed')
      return
    }
    const id = message.readUInt32LE(1)
    const call = this.#inFlight.get(id)
    // The call has timed out.
    if (call === undefined) return
    this.#inFlight.delete(id)
    call.deadline.cancel()
    if (message[0] === CORRELATION_ID) call.resolve(message.subarray(HEADER_BYTES))
    else call.reject(this.#callError('the call failed'))
  }

  #callError(reason: string): PeerCallError {
    return new PeerCallError(`${this.#name} did not respond: ${reason}`, true)
  }

  #close(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#stream?.cancel()
    this.#client.close()
    this.#onClosed()
    for (const { reject, deadline } of this.#inFlight.values()) {
      deadline.cancel()
      reject(this.#callError(reason))
    }
    this.#inFlight.clear()
  }
}

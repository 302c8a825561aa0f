/**
 * A connection to another broker. Responses are read into pooled memory and matched by correlation id.
 *
 * Records are not copied, so a user that needs them after the callback must retain their memory. A response
 * timeout or a malformed response closes the connection: after a network partition, reconnecting is much
 * faster than TCP's retransmission. The peer is always a Sluice broker, so the ApiVersions version is fixed.
 */

import { errorCode } from '../../protocol/errors.ts'
import {
  PUSH_CORRELATION_ID,
  type Push,
  type PushAcknowledgement,
  replicaPush,
} from '../../protocol/extensions/replica-push.ts'
import { decodeResponse, encodeRequest } from '../../protocol/header.ts'
import { int32Counter } from '../../protocol/int32-counter.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api, VersionRange } from '../../protocol/schema/message.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Connection as Socket } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { RecordsMemory } from '../../storage/log/append/append-outcome.ts'
import { FrameReceiver } from '../network/frame-receiver.ts'
import type { Slab, SlabPool } from '../network/slab-pool.ts'
import type { InterBrokerSecurity } from '../security/inter-broker-security.ts'

/** A broker renews its sessions with other brokers at least this often, if they expire at all. */
const REAUTHENTICATION_INTERVAL_MS_MAX = 24 * 3_600_000

export interface PeerConnectionOptions {
  /** The broker that must respond. A wrong advertised address may lead to another one. */
  readonly brokerId: number
  readonly clusterId: string
  readonly clientId: string
  readonly connectTimeoutMs: number
  /** How long the peer may send nothing, on top of the request's own wait. Read for each request. */
  readonly responseTimeoutMs: number
  /** A request in flight is reset with the connection. After a plain close, the kernel would deliver it when a cut link heals. */
  readonly resetsRequests?: boolean
  /** See `FrameReceiver`. */
  readonly returnsLargeSlabs?: boolean
  /** Like the `onResponse` of a request. If it throws, the connection closes. */
  readonly onPush?: (push: Push, memory: RecordsMemory) => void
}

interface InFlightRequest {
  readonly correlationId: number
  readonly onResponse: (frame: Buffer, memory: RecordsMemory) => void
  readonly onError: (error: Error) => void
  readonly timeout: Timer
}

/** The first version that names the expected broker. */
const API_VERSIONS_VERSION = 5
/** The share of a SASL session's lifetime after which it is renewed. */
const REAUTHENTICATION_SHARE = 0.75
const SOFTWARE = { clientSoftwareName: 'sluice', clientSoftwareVersion: 'replica' }

/** The token is read after the response's memory has been reused. */
function copyAuthBytes<Response extends object>(response: Response): Response {
  return 'authBytes' in response
    ? { ...response, authBytes: Buffer.from(response.authBytes as Buffer) }
    : response
}

export class PeerConnection {
  readonly #socket: Socket
  readonly #clock: World['clock']
  readonly #options: PeerConnectionOptions
  readonly #receiver: FrameReceiver
  /** In send order. There are only a few. */
  readonly #inFlight: InFlightRequest[] = []
  readonly #supportedVersions = new Map<number, VersionRange>()
  #nextCorrelationId = 1
  #lastReceivedMs = 0
  #reauthentication: Timer | null = null
  #failure: Error | null = null

  private constructor(
    socket: Socket,
    clock: World['clock'],
    slabs: SlabPool,
    options: PeerConnectionOptions,
  ) {
    this.#socket = socket
    this.#clock = clock
    this.#options = options
    this.#receiver = new FrameReceiver(
      slabs,
      {
        frame: (bytes, slab) => this.#onFrame(bytes, slab),
        malformed: (reason) => this.#fail(new Error(`the peer sent ${reason}`)),
      },
      () => limits.frameSizeBytesMax,
    )
    this.#receiver.returnsLargeSlabs = options.returnsLargeSlabs === true
    socket.start({
      nextBuffer: () => this.#receiver.nextBuffer(),
      received: (bytesRead) => {
        this.#lastReceivedMs = clock.monotonicMs()
        if (this.#failure === null) this.#receiver.received(bytesRead)
      },
      drained() {},
      closed: () => this.#fail(new Error('the peer closed the connection')),
    })
  }

  /** Connects, negotiates versions and logs in. Rejects on a timeout. */
  static async open(
    world: Pick<World, 'clock' | 'network'>,
    slabs: SlabPool,
    host: string,
    port: number,
    options: PeerConnectionOptions,
    { encrypt, logIn }: InterBrokerSecurity = { encrypt: null, logIn: null },
  ): Promise<PeerConnection> {
    let socket = await world.network.connect(host, port, options.connectTimeoutMs)
    if (encrypt !== null) socket = await encrypt(socket, host, options.responseTimeoutMs)
    const connection = new PeerConnection(socket, world.clock, slabs, options)
    try {
      await connection.#negotiateVersions()
      if (logIn !== null) await connection.#logIn(logIn)
    } catch (error) {
      connection.close()
      throw error
    }
    return connection
  }

  /** The highest version that both sides support, or null. */
  versionOf(api: Pick<Api, 'key' | 'versions' | 'latestVersionUnstable'>): number | null {
    const supported = this.#supportedVersions.get(api.key)
    if (supported === undefined) return null
    const released = api.latestVersionUnstable ? api.versions.max - 1 : api.versions.max
    const version = Math.min(released, supported.max)
    return version < Math.max(api.versions.min, supported.min) ? null : version
  }

  /**
   * Sends a request at the highest common version, and resolves with the result of `onResponse`. That
   * callback runs before the next read and must retain any memory that it needs later. The peer may delay
   * the response by `waitMs`.
   */
  async request<Q extends Fields, R extends Fields, T>(
    api: Api<Q, R>,
    body: StructInput<Q>,
    onResponse: (response: StructValue<R>, memory: RecordsMemory) => T,
    waitMs = 0,
  ): Promise<T> {
    const version = this.versionOf(api)
    if (version === null) throw new Error(`the peer does not support ${api.name}`)
    return this.#exchange(api, version, body, onResponse, waitMs)
  }

  acknowledge(body: PushAcknowledgement): void {
    if (this.#failure === null)
      this.#socket.write(encodeRequest(replicaPush, 0, PUSH_CORRELATION_ID, null, body))
  }

  get isClosed(): boolean {
    return this.#failure !== null
  }

  close(): void {
    this.#fail(new Error('the connection was closed'))
  }

  async #negotiateVersions(): Promise<void> {
    const { brokerId: nodeId, clusterId } = this.#options
    await this.#exchange(
      apiVersions,
      API_VERSIONS_VERSION,
      { ...SOFTWARE, nodeId, clusterId },
      (response) => {
        if (response.errorCode === errorCode.REBOOTSTRAP_REQUIRED)
          throw new Error('another broker responds at this address')
        if (response.errorCode !== 0) throw new Error(`ApiVersions failed with error ${response.errorCode}`)
        for (const { apiKey, minVersion, maxVersion } of response.apiKeys)
          this.#supportedVersions.set(apiKey, { min: minVersion, max: maxVersion })
      },
    )
  }

  /** The peer serves other requests during a re-authentication, so they need not wait for it. */
  async #logIn(logIn: NonNullable<InterBrokerSecurity['logIn']>): Promise<void> {
    const { sessionLifetimeMs } = await logIn((api, body) => this.request(api, body, copyAuthBytes))
    if (sessionLifetimeMs === 0 || this.#failure !== null) return
    const delayMs = Math.min(sessionLifetimeMs * REAUTHENTICATION_SHARE, REAUTHENTICATION_INTERVAL_MS_MAX)
    this.#reauthentication = this.#clock.schedule(delayMs, () => {
      this.#logIn(logIn).catch((error: Error) => this.#fail(error))
    })
  }

  #exchange<Q extends Fields, R extends Fields, T>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
    onResponse: (response: StructValue<R>, memory: RecordsMemory) => T,
    waitMs = 0,
  ): Promise<T> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    const correlationId = this.#nextCorrelationId
    this.#nextCorrelationId = int32Counter.next(correlationId)
    return new Promise((resolve, reject) => {
      const { clientId, responseTimeoutMs } = this.#options
      this.#inFlight.push({
        correlationId,
        timeout: this.#startTimeout(api.name, waitMs + responseTimeoutMs),
        onError: reject,
        onResponse: (frame, memory) => {
          const decoded = decodeResponse(api, version, frame)
          if (!decoded.ok) {
            this.#fail(new Error(`malformed ${api.name} response: ${decoded.error.message}`))
            reject(this.#failure)
            return
          }
          try {
            resolve(onResponse(decoded.value.body, memory))
          } catch (error) {
            reject(error)
          }
        },
      })
      this.#socket.write(encodeRequest(api, version, correlationId, clientId, body))
    })
  }

  /** Times out only if no bytes arrive, because a large response may take longer as a whole. */
  #startTimeout(name: string, timeoutMs: number): Timer {
    const clock = this.#clock
    const sentMs = clock.monotonicMs()
    let timer: Timer
    const schedule = (leftMs: number): void => {
      timer = clock.schedule(leftMs, () => {
        const untilMs = Math.max(sentMs, this.#lastReceivedMs) + timeoutMs
        const nowMs = clock.monotonicMs()
        if (nowMs < untilMs) schedule(untilMs - nowMs)
        else this.#fail(new Error(`no response to ${name} within ${timeoutMs} ms`))
      })
    }
    schedule(timeoutMs)
    return { cancel: () => timer.cancel() }
  }

  #onFrame(frame: Buffer, slab: Slab): void {
    const correlationId = frame.length < 4 ? 0 : frame.readInt32BE(0)
    if (correlationId === PUSH_CORRELATION_ID) {
      this.#onPush(frame, slab)
      return
    }
    const index = this.#inFlight.findIndex((request) => request.correlationId === correlationId)
    const request = this.#inFlight[index]
    if (request === undefined) return
    this.#inFlight.splice(index, 1)
    request.timeout.cancel()
    request.onResponse(frame, slab)
  }

  #onPush(frame: Buffer, slab: Slab): void {
    try {
      const decoded = decodeResponse(replicaPush, 0, frame)
      if (!decoded.ok) throw new Error(`malformed push: ${decoded.error.message}`)
      this.#options.onPush?.(decoded.value.body, slab)
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  #fail(error: Error): void {
    if (this.#failure !== null) return
    this.#failure = error
    this.#reauthentication?.cancel()
    if (this.#options.resetsRequests && this.#inFlight.length > 0) this.#socket.abort()
    else this.#socket.destroy()
    this.#receiver.close()
    for (const request of this.#inFlight.splice(0)) {
      request.timeout.cancel()
      request.onError(error)
    }
  }
}

/** A connection that behaves like that of kafkajs: it does not name its software, and connects on demand. */
import { FrameReceiver } from '../../../broker/network/frame-receiver.ts'
import { SlabPool } from '../../../broker/network/slab-pool.ts'
import { decodeResponse, encodeRequest } from '../../../protocol/header.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { limits } from '../../../runtime/limits.ts'
import type { Connection as Socket } from '../../../runtime/network.ts'
import type { World } from '../../../runtime/world.ts'

const CONNECT_TIMEOUT_MS = 1_000
export const REQUEST_TIMEOUT_MS = 30_000
/** A JoinGroup may wait this much longer than its rebalance timeout. */
const JOIN_MARGIN_MS = 5_000

function timeoutMsOf(body: object): number {
  const joinMs = 'rebalanceTimeoutMs' in body ? Number(body.rebalanceTimeoutMs) + JOIN_MARGIN_MS : 0
  return Math.max(REQUEST_TIMEOUT_MS, joinMs)
}

export class KafkajsError extends Error {
  /** `closed` means that the broker closed the connection while the request was in flight. */
  readonly kind: 'closed' | 'retriable' | 'fatal'

  constructor(kind: KafkajsError['kind'], message: string, options?: ErrorOptions) {
    super(message, options)
    this.kind = kind
  }
}

export class KafkajsConnection {
  readonly #world: Pick<World, 'clock' | 'network'>
  readonly #clientId: string
  readonly #address: { readonly host: string; readonly port: number }
  readonly #inFlight = new Map<number, PromiseWithResolvers<Buffer>>()
  #socket: Socket | null = null
  #connecting: Promise<void> | null = null
  #isDisconnecting = false
  #correlationId = 0

  constructor(
    world: Pick<World, 'clock' | 'network'>,
    clientId: string,
    address: { readonly host: string; readonly port: number },
  ) {
    this.#world = world
    this.#clientId = clientId
    this.#address = address
  }

  get isConnected(): boolean {
    return this.#socket !== null
  }

  async connect(): Promise<void> {
    if (this.#socket !== null) return
    this.#connecting ??= this.#open().finally(() => {
      this.#connecting = null
    })
    await this.#connecting
  }

  /** Closes when no request is in flight. */
  disconnect(): void {
    this.#isDisconnecting = this.#inFlight.size > 0
    if (this.#isDisconnecting) return
    this.#socket?.end()
    this.#socket = null
  }

  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
    onWritten?: () => void,
  ): Promise<StructValue<R>> {
    await this.connect()
    if (this.#socket === null) throw new KafkajsError('retriable', 'Not connected')
    const correlationId = this.#correlationId++
    const response = Promise.withResolvers<Buffer>()
    this.#inFlight.set(correlationId, response)
    const timer = this.#world.clock.schedule(timeoutMsOf(body), () => {
      response.reject(new KafkajsError('retriable', `${api.name} timed out`))
      // kafkajs leaves this to TCP's keep-alive, which the virtual network does not have.
      this.#socket?.destroy()
    })
    this.#socket.write(encodeRequest(api, version, correlationId, this.#clientId, body))
    onWritten?.()

    try {
      const decoded = decodeResponse(api, version, await response.promise)
      if (!decoded.ok) throw new Error(`Malformed ${api.name} response: ${decoded.error.message}`)
      return decoded.value.body
    } finally {
      timer.cancel()
      this.#inFlight.delete(correlationId)
      if (this.#isDisconnecting) this.disconnect()
    }
  }

  async #open(): Promise<void> {
    const { host, port } = this.#address
    const socket = await this.#world.network.connect(host, port, CONNECT_TIMEOUT_MS).catch((error: Error) => {
      throw new KafkajsError('retriable', error.message, { cause: error })
    })
    const receiver = new FrameReceiver(
      new SlabPool(),
      {
        frame: (bytes) => this.#inFlight.get(bytes.readInt32BE(0))?.resolve(Buffer.from(bytes)),
        malformed: () => socket.destroy(),
      },
      () => limits.frameSizeBytesMax,
    )
    this.#socket = socket
    socket.start({
      nextBuffer: () => receiver.nextBuffer(),
      received: (bytesRead) => receiver.received(bytesRead),
      drained() {},
      closed: () => {
        if (this.#socket !== socket) return
        this.#socket = null
        for (const { reject } of this.#inFlight.values())
          reject(new KafkajsError('closed', 'Closed connection'))
      },
    })
  }
}

/**
 * A raw connection that sends any frame at an exact version.
 *
 * Unlike Sluice's client, it does not negotiate or retry, so a test sees every response, their order and
 * every disconnect.
 */
import { connect, type Socket } from 'node:net'
import { decodeResponse, encodeRequest } from '../../../src/protocol/header.ts'
import type { Fields, StructInput, StructValue } from '../../../src/protocol/schema/field.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'
import { FrameSplitter, SIZE_BYTES } from '../../support/frame-splitter.ts'

export class ConnectionClosed extends Error {
  constructor() {
    super('The broker closed the connection')
    this.name = 'HungUp'
  }
}

interface Reader {
  readonly taken: (frame: Buffer) => void
  readonly failed: (error: Error) => void
}

export class RawConnection {
  clientId = 'raw'
  readonly #socket: Socket
  readonly #frames: Buffer[] = []
  readonly #readers: Reader[] = []
  /** Resolves when either side closes the connection. */
  readonly closed: Promise<void>
  readonly #splitter = new FrameSplitter()
  #isClosed = false
  #nextCorrelationId = 1

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', (bytes: Buffer) => this.#receive(bytes))
    socket.on('error', () => {})
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#isClosed = true
        for (const reader of this.#readers.splice(0)) reader.failed(new ConnectionClosed())
        resolve()
      })
    })
  }

  static open(port: number, host = '127.0.0.1'): Promise<RawConnection> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port, noDelay: true })
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.off('error', reject)
        resolve(new RawConnection(socket))
      })
    })
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  write(bytes: Buffer): void {
    this.#socket.write(bytes)
  }

  /** Sends a request without waiting, and returns its correlation id. */
  post<Q extends Fields, R extends Fields>(api: Api<Q, R>, version: number, body: StructInput<Q>): number {
    const correlationId = this.#nextCorrelationId++
    this.write(Buffer.concat(encodeRequest(api, version, correlationId, this.clientId, body)))
    return correlationId
  }

  /** Returns the next frame without its size prefix. Rejects with `ConnectionClosed` if none will arrive. */
  frame(): Promise<Buffer> {
    const frame = this.#frames.shift()
    if (frame !== undefined) return Promise.resolve(frame)
    if (this.#isClosed) return Promise.reject(new ConnectionClosed())
    return new Promise((taken, failed) => this.#readers.push({ taken, failed }))
  }

  /** Reads the next response, and checks its correlation id and that it decodes completely. */
  async response<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    correlationId: number,
  ): Promise<StructValue<R>> {
    const frame = await this.frame()
    const decoded = decodeResponse(api, version, frame)
    if (!decoded.ok) throw new Error(`Cannot decode ${api.name} ${version}: ${decoded.error.message}`)
    if (decoded.position !== frame.length)
      throw new Error(`${api.name} ${version}: ${frame.length - decoded.position} trailing bytes`)
    if (decoded.value.correlationId !== correlationId)
      throw new Error(`Expected correlation id ${correlationId}, but received ${decoded.value.correlationId}`)
    return decoded.value.body
  }

  request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
  ): Promise<StructValue<R>> {
    return this.response(api, version, this.post(api, version, body))
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(bytes: Buffer): void {
    for (const prefixed of this.#splitter.push(bytes)) {
      const frame = prefixed.subarray(SIZE_BYTES)
      const reader = this.#readers.shift()
      if (reader === undefined) this.#frames.push(frame)
      else reader.taken(frame)
    }
  }
}

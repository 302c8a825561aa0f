/** A connection that pipelines prebuilt frames and reads into one buffer, so that it costs far less than a broker. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { errorName } from '../../../src/protocol/errors.ts'
import { decodeResponse, encodeRequest } from '../../../src/protocol/header.ts'
import type { Fields, StructInput, StructValue } from '../../../src/protocol/schema/field.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'

export interface Endpoint {
  readonly port: number
  /** Set for a TLS listener. */
  readonly ca?: string
  readonly isShared?: true
}

export function check(code: number, what: string): void {
  if (code !== 0) throw new Error(`${what} failed with ${errorName(code)}`)
}

export function frameOf<Q extends Fields>(api: Api<Q>, version: number, body: StructInput<Q>): Buffer {
  return Buffer.concat(encodeRequest(api, version, 0, 'bench', body))
}

export function decode<R extends Fields>(
  api: Api<Fields, R>,
  version: number,
  frame: Buffer,
): StructValue<R> {
  const response = decodeResponse(api, version, frame)
  if (!response.ok) throw new Error(`Invalid ${api.name} response: ${response.error.message}`)
  return response.value.body
}

export class Link {
  readonly #socket: Socket
  readonly #waiting: PromiseWithResolvers<Buffer>[] = []
  #buffer = Buffer.allocUnsafeSlow(64 * 1024)
  #start = 0
  #end = 0

  static async open(endpoint: Endpoint): Promise<Link> {
    const link = new Link(endpoint)
    await once(link.#socket, endpoint.ca === undefined ? 'connect' : 'secureConnect')
    return link
  }

  constructor({ port, ca }: Endpoint) {
    const onread = { buffer: () => this.#space(), callback: (sizeBytes: number) => this.#onRead(sizeBytes) }
    const options = { host: '127.0.0.1', port, onread }
    this.#socket = (ca === undefined ? connect(options) : connectTls({ ...options, ca })).setNoDelay()
    this.#socket.on('error', () => {})
    this.#socket.on('close', () => {
      for (const { reject } of this.#waiting.splice(0))
        reject(new Error(`Port ${port} closed the connection`))
    })
  }

  /** Resolves with the response frame, which is valid until the next read from the socket. */
  send(frame: Buffer): Promise<Buffer> {
    const response = Promise.withResolvers<Buffer>()
    this.#waiting.push(response)
    this.#socket.write(frame)
    return response.promise
  }

  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
  ): Promise<StructValue<R>> {
    return decode(api, version, await this.send(frameOf(api, version, body)))
  }

  close(): void {
    this.#socket.destroy()
  }

  #space(): Buffer {
    if (this.#start === this.#end) this.#start = this.#end = 0
    if (this.#end === this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.#buffer.length, 2 * (this.#end - this.#start)))
      this.#end = this.#buffer.copy(larger, 0, this.#start)
      this.#start = 0
      this.#buffer = larger
    }
    return this.#buffer.subarray(this.#end)
  }

  #onRead(sizeBytes: number): boolean {
    this.#end += sizeBytes
    while (this.#end - this.#start >= 4) {
      const frameEnd = this.#start + 4 + this.#buffer.readInt32BE(this.#start)
      if (frameEnd > this.#end) break
      this.#waiting.shift()?.resolve(this.#buffer.subarray(this.#start + 4, frameEnd))
      this.#start = frameEnd
    }
    return true
  }
}

/** Sends requests at an exact version, and treats a closed connection or a missing response as an outcome to compare. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { decodeResponse, encodeRequest } from '../../src/protocol/header.ts'
import { apiVersions } from '../../src/protocol/messages/api-versions.ts'
import type { Api } from '../../src/protocol/schema/message.ts'
import { FrameSplitter, SIZE_BYTES } from '../support/frame-splitter.ts'

export type Struct = Record<string, unknown>
export type Outcome = Struct | 'disconnected' | 'no response'

export interface Request {
  readonly api: Api
  readonly version: number
  readonly body: Struct
}

const CLIENT_ID = 'differential'
const TIMEOUT_MS = 15_000
const REQUEST_ID = 1
const PROBE_ID = 2

export function isStruct(value: unknown): value is Struct {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !Buffer.isBuffer(value)
}

export class Wire {
  readonly #address: URL
  #socket: Socket | null = null

  constructor(address: string) {
    this.#address = new URL(`tcp://${address}`)
  }

  async send({ api, version, body }: Request, timeoutMs = TIMEOUT_MS): Promise<Outcome> {
    const socket = await this.#connected()
    const frames = encodeRequest(api, version, REQUEST_ID, CLIENT_ID, body)
    // acks=0 gets no response. A second request shows whether the broker kept the connection open.
    if (body.acks === 0) frames.push(...encodeRequest(apiVersions, 0, PROBE_ID, CLIENT_ID, {}))
    socket.write(Buffer.concat(frames))
    const frame = await readFrame(socket, timeoutMs)
    if (typeof frame === 'string' || body.acks === 0) this.close()
    if (typeof frame === 'string') return frame
    if (frame.readInt32BE(0) === PROBE_ID) return 'no response'
    const decoded = decodeResponse(api, version, frame)
    return decoded.ok ? decoded.value.body : { undecodable: decoded.error.message }
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = null
  }

  async #connected(): Promise<Socket> {
    if (this.#socket !== null && !this.#socket.destroyed) return this.#socket
    const host = this.#address.hostname.replace(/^\[|\]$/g, '')
    const socket = connect({ host, port: Number(this.#address.port), noDelay: true })
    await once(socket, 'connect')
    // A reset is followed by 'close', which readFrame reports.
    socket.on('error', () => {})
    this.#socket = socket
    return socket
  }
}

function readFrame(socket: Socket, timeoutMs: number): Promise<Buffer | Exclude<Outcome, Struct>> {
  const { promise, resolve } = Promise.withResolvers<Buffer | Exclude<Outcome, Struct>>()
  const splitter = new FrameSplitter()
  const onData = (chunk: Buffer): void => {
    const [frame] = splitter.push(chunk)
    if (frame !== undefined) resolve(frame.subarray(SIZE_BYTES))
  }
  const onClose = (): void => resolve('disconnected')
  const timer = setTimeout(resolve, timeoutMs, 'no response')
  socket.on('data', onData).on('close', onClose)
  return promise.finally(() => {
    clearTimeout(timer)
    socket.off('data', onData).off('close', onClose)
  })
}

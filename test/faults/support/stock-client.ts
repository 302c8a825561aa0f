/** Avoids the defects of kafkajs that would end a fault scenario, whatever the brokers do. */
import { connect, type Socket } from 'node:net'
import { within } from '../../support/wait.ts'

const DISCONNECT_MS_MAX = 20_000
const SIZE_BYTES = 4
const READ_BYTES = 64 * 1_024
const RESPONSE_BYTES_MAX = 64 * 1_024 * 1_024

/** After a consumer has begun restarting itself, `disconnect` may never resolve, although it has left the group. */
export async function disconnected(client: { disconnect(): Promise<void> }): Promise<void> {
  await within(client.disconnect(), DISCONNECT_MS_MAX).catch(() => {})
}

/**
 * A `socketFactory` that passes on only complete responses. If a reset interrupts a response, kafkajs takes the next socket's
 * bytes for its rest, and then hangs or throws an uncaught `RangeError`.
 */
export function connectWithWholeResponses({ host, port, onConnect }): Socket {
  let pending = Buffer.alloc(0)
  const callback = (length: number, buffer: Uint8Array): boolean => {
    pending = Buffer.concat([pending, buffer.subarray(0, length)])
    while (pending.length >= SIZE_BYTES) {
      const end = SIZE_BYTES + pending.readUInt32BE(0)
      if (end > RESPONSE_BYTES_MAX) throw new Error(`${host}:${port} announced a response of ${end} bytes`)
      if (end > pending.length) break
      socket.emit('data', pending.subarray(0, end))
      pending = pending.subarray(end)
    }
    return true
  }
  const socket = connect({ host, port, onread: { buffer: Buffer.alloc(READ_BYTES), callback } }, onConnect)
  return socket
}

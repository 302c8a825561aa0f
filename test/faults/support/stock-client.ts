/** Avoids the defects of kafkajs that would end a fault scenario, whatever the brokers do. */
import { connect, type Socket } from 'node:net'
import { FrameSplitter } from '../../support/frame-splitter.ts'
import { within } from '../../support/wait.ts'

const DISCONNECT_MS_MAX = 20_000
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
  const splitter = new FrameSplitter(RESPONSE_BYTES_MAX)
  const callback = (length: number, buffer: Uint8Array): boolean => {
    // The socket reuses its buffer, so the splitter gets a copy.
    for (const frame of splitter.push(Buffer.from(buffer.subarray(0, length)))) socket.emit('data', frame)
    return true
  }
  const socket = connect({ host, port, onread: { buffer: Buffer.alloc(READ_BYTES), callback } }, onConnect)
  return socket
}

/**
 * The baseline: the least that a broker must do in Node. Produce is read, CRC, append and ack. Fetch copies a
 * file to the socket.
 *
 * It decodes only the sizes in the load generator's frames, so the broker's additional CPU time is its
 * overhead. Prints `listening on HOST:PORT`.
 */
import { closeSync, openSync, readSync, unlinkSync, writevSync } from 'node:fs'
import { type AddressInfo, createServer, Socket, type SocketConstructorOpts } from 'node:net'
import { crc32c } from '@node-rs/crc32'

const [path = 'skeleton.log'] = process.argv.slice(2)
const READ_WINDOW_BYTES = 256 * 1024
const SLAB_BYTES = 4 * 1024 * 1024
const PRODUCE = 0

const file = openSync(path, 'w+')
let endPosition = 0

/** The length of the header and the fields before the records, which depends on the topic name. */
function recordsStart(frame: Buffer): number {
  const clientIdEnd = 4 + 8 + 2 + frame.readInt16BE(12)
  const topicAt = clientIdEnd + 2 + 2 + 4 + 4
  return topicAt + 2 + frame.readInt16BE(topicAt) + 4 + 4 + 4
}

class Peer {
  readonly socket: Socket
  slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
  start = 0
  end = 0
  readonly pooled = Buffer.allocUnsafeSlow(SLAB_BYTES)

  constructor(accepted: Socket) {
    const carrier = accepted as unknown as { _handle: { reading: boolean } | null }
    const handle = carrier._handle
    carrier._handle = null
    if (handle !== null) handle.reading = false
    const options = {
      handle,
      onread: { buffer: () => this.next(), callback: (bytes: number) => this.received(bytes) },
    }
    this.socket = new Socket(options as unknown as SocketConstructorOpts)
    this.socket.setNoDelay(true)
    this.socket.on('error', () => {})
    this.socket.resume()
  }

  next(): Buffer {
    return this.slab.subarray(this.end, Math.min(this.slab.length, this.end + READ_WINDOW_BYTES))
  }

  received(bytes: number): boolean {
    this.end += bytes
    const appended: Buffer[] = []
    const responses: Buffer[] = []
    while (this.end - this.start >= 4) {
      const size = this.slab.readInt32BE(this.start) + 4
      if (this.end - this.start < size) break
      const frame = this.slab.subarray(this.start, this.start + size)
      this.start += size
      if (frame.readInt16BE(4) === PRODUCE) this.produce(frame, appended, responses)
      else this.fetch(frame)
    }
    if (appended.length > 0) endPosition += writevSync(file, appended, endPosition)
    if (responses.length > 0)
      this.socket.write(responses.length === 1 ? (responses[0] as Buffer) : Buffer.concat(responses))
    this.makeRoom()
    return true
  }

  produce(frame: Buffer, appended: Buffer[], responses: Buffer[]): void {
    const records = frame.subarray(recordsStart(frame))
    if (crc32c(records.subarray(21)) !== records.readUInt32BE(17)) throw new Error('Received a corrupt batch')
    records.writeBigInt64BE(BigInt(endPosition), 0)
    appended.push(records)
    const response = Buffer.alloc(12)
    response.writeInt32BE(8)
    response.writeInt32BE(frame.readInt32BE(8), 4)
    responses.push(response)
  }

  fetch(frame: Buffer): void {
    const maxBytes = frame.readInt32BE(4 + 8 + 2 + frame.readInt16BE(12) + 4 + 4 + 4)
    const bytesRead = readSync(file, this.pooled, 0, Math.min(maxBytes, this.pooled.length), 0)
    const header = Buffer.alloc(8)
    header.writeInt32BE(4 + bytesRead)
    header.writeInt32BE(frame.readInt32BE(8), 4)
    this.socket.cork()
    this.socket.write(header)
    this.socket.write(this.pooled.subarray(0, bytesRead))
    this.socket.uncork()
  }

  makeRoom(): void {
    if (this.start === this.end) {
      this.start = 0
      this.end = 0
    } else if (this.slab.length - this.end < READ_WINDOW_BYTES) {
      this.slab.copy(this.slab, 0, this.start, this.end)
      this.end -= this.start
      this.start = 0
    }
  }
}

const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => new Peer(socket))
server.listen(0, '127.0.0.1', () =>
  process.stdout.write(`listening on 127.0.0.1:${(server.address() as AddressInfo).port}\n`),
)
process.on('SIGTERM', () => {
  closeSync(file)
  unlinkSync(path)
  process.exit(0)
})

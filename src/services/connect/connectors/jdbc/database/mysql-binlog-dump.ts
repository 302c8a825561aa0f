/** Receives the binlog as a command of mysql2, whose own binlog stream neither pauses nor returns the bytes of events. */

import type { Connection } from 'mysql2'

const BUFFERED_BYTES_MAX = 256 * 1024
const PACKET_HEADER_BYTES = 4
const EOF_MARKER = 0xfe

/** The undocumented parts of mysql2 that a command uses. */
interface Packet {
  readonly buffer: Buffer
  readonly offset: number
  readonly end: number
  isError(): boolean
  asError(encoding: string): Error
}

interface CommandHost extends Connection {
  addCommand(command: object): void
  write(bytes: Buffer): void
  _resetSequenceId(): void
  _bumpSequenceId(count: number): void
}

export class BinlogDump {
  readonly #connection: CommandHost
  #events: Buffer[] = []
  #bytes = 0
  #failure: Error | null = null
  #wake = (): void => {}

  constructor(connection: Connection, request: Buffer) {
    this.#connection = connection as CommandHost
    this.#connection.addCommand({
      // mysql2 calls it first without a packet. The result says whether the command has ended, which a dump never does.
      execute: (packet?: Packet): boolean => {
        if (packet) this.#onPacket(packet)
        else this.#send(request)
        return false
      },
      onResult: (error: Error) => this.#fail(error),
    })
  }

  /** Returns at least one event. A failure is thrown after the events that precede it. */
  async read(): Promise<Buffer[]> {
    while (this.#events.length === 0) {
      if (this.#failure !== null) throw this.#failure
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }

    const events = this.#events
    const isPaused = this.#bytes >= BUFFERED_BYTES_MAX
    this.#events = []
    this.#bytes = 0
    if (isPaused) this.#connection.resume()
    return events
  }

  #send(request: Buffer): void {
    const header = Buffer.alloc(PACKET_HEADER_BYTES)
    header.writeUIntLE(request.length, 0, 3)
    this.#connection._resetSequenceId()
    this.#connection._bumpSequenceId(1)
    this.#connection.write(Buffer.concat([header, request]))
  }

  #onPacket(packet: Packet): void {
    const { buffer, offset, end } = packet
    if (packet.isError()) this.#fail(packet.asError('utf8'))
    else if (buffer[offset] === EOF_MARKER)
      this.#fail(new Error('Connection lost: the server ended the binlog'))
    else {
      this.#events.push(buffer.subarray(offset + 1, end))
      this.#bytes += end - offset
      if (this.#bytes >= BUFFERED_BYTES_MAX) this.#connection.pause()
      this.#wake()
    }
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#wake()
  }
}

/**
 * Type-checked access to the fields of a decoded protobuf message.
 *
 * An absent scalar has its default. An absent message, a negative count or an unsafe integer throws, which
 * the codec treats as a malformed frame. Bytes are slices of the received buffer.
 */
import type { Type } from 'protobufjs/light.js'

export class PeerFields {
  readonly #fields: Readonly<Record<string, unknown>>

  private constructor(fields: Readonly<Record<string, unknown>>) {
    this.#fields = fields
  }

  /** Throws if the bytes are not a message of that type. */
  static of(type: Type, bytes: Buffer): PeerFields {
    return new PeerFields(type.toObject(type.decode(bytes), { longs: Number, defaults: true, oneofs: true }))
  }

  /** The name of the oneof's field that is set, or null. */
  chosen(oneof: string): string | null {
    const name = this.#fields[oneof]
    return typeof name === 'string' ? name : null
  }

  /** Whether a message field is set. */
  has(name: string): boolean {
    return typeof this.#fields[name] === 'object' && this.#fields[name] !== null
  }

  message(name: string): PeerFields {
    const value = this.#fields[name]
    if (typeof value !== 'object' || value === null) throw new Error(`${name} is missing`)
    return new PeerFields({ ...value })
  }

  messages(name: string): PeerFields[] {
    const value = this.#fields[name]
    if (!Array.isArray(value)) throw new Error(`${name} is not a list`)
    return value.map((item) => new PeerFields({ ...item }))
  }

  int(name: string): number {
    const value = this.#fields[name]
    if (typeof value !== 'number' || !Number.isSafeInteger(value))
      throw new Error(`${name} is not an integer`)
    return value
  }

  /** A non-negative integer: an id, epoch or offset. */
  count(name: string): number {
    const value = this.int(name)
    if (value < 0) throw new Error(`${name} is negative`)
    return value
  }

  text(name: string): string {
    const value = this.#fields[name]
    if (typeof value !== 'string') throw new Error(`${name} is not a string`)
    return value
  }

  flag(name: string): boolean {
    return this.#fields[name] === true
  }

  bytes(name: string): Buffer {
    return bufferOf(this.#fields[name], name)
  }

  bytesList(name: string): Buffer[] {
    const value = this.#fields[name]
    if (!Array.isArray(value)) throw new Error(`${name} is not a list`)
    return value.map((item) => bufferOf(item, name))
  }
}

function bufferOf(value: unknown, name: string): Buffer {
  if (Buffer.isBuffer(value)) return value
  if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
  // protobufjs's default for absent bytes.
  if (Array.isArray(value) && value.length === 0) return Buffer.alloc(0)
  throw new Error(`${name} is not a bytes field`)
}

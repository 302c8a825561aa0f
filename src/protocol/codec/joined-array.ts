/** Encodes a long array of a message in parts, so that its elements need not all exist, or be encoded, at once. */
import type { Field } from '../schema/field.ts'
import { isFlexible, type Message } from '../schema/message.ts'
import { compile } from './compile.ts'
import { Reader } from './reader.ts'
import { encodedArray } from './reusable-array.ts'
import { Writer } from './writer.ts'

/** For each array field, a message that has only that field. `compile` caches by message. */
const partMessages = new WeakMap<Field, Message>()

export class JoinedArray {
  sizeBytes = 0
  readonly #partMessage: Message
  readonly #version: number
  readonly #isFlexible: boolean
  readonly #parts: Buffer[] = []
  #length = 0

  /** `name` is an untagged array of structs at the top level of the message. */
  constructor(message: Message, version: number, name: string) {
    const field = message.fields[name]
    if (field?.element?.kind !== 'struct') throw new Error(`${message.name} has no array of structs ${name}`)
    this.#partMessage = partMessages.get(field) ?? { ...message, fields: { elements: field } }
    partMessages.set(field, this.#partMessage)
    this.#version = version
    this.#isFlexible = isFlexible(message, version)
  }

  add(elements: readonly unknown[]): void {
    const writer = new Writer()
    compile(this.#partMessage, this.#version).encode({ elements } as never, writer)
    const bytes = writer.finishFlat()

    // Drop the part's own length, and in a flexible version the count of its message's tagged fields.
    const reader = new Reader(bytes)
    if (this.#isFlexible) reader.uvarint()
    else reader.int32()
    this.#parts.push(Buffer.from(bytes.subarray(reader.position, bytes.length - (this.#isFlexible ? 1 : 0))))
    this.sizeBytes += bytes.length
    this.#length += elements.length
  }

  /** The value to give the field when the whole message is encoded. */
  finish(): readonly never[] {
    const writer = new Writer()
    if (this.#isFlexible) writer.uvarint(this.#length + 1)
    else writer.int32(this.#length, 'length')
    return encodedArray([writer.finishFlat(), ...this.#parts])
  }
}

/**
 * Confluent's framing says which message of a file a payload holds: a count, then the position of the message at
 * each level of nesting, all as zigzag varints. A single 0 stands for the first message.
 */
import type { DescFile, DescMessage } from '@bufbuild/protobuf'
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import { SerdeError } from '../schema.ts'

/** A count of 1 to 3 would be a tag with the field number 0, so it cannot be the start of a message. */
const UNAMBIGUOUS_COUNT_MAX = 3

export function writeMessageIndexes(message: DescMessage): Uint8Array {
  const indexes: number[] = []
  for (let level: DescMessage | undefined = message; level; level = level.parent)
    indexes.unshift((level.parent?.nestedMessages ?? level.file.messages).indexOf(level))
  if (indexes.length === 1 && indexes[0] === 0) return Uint8Array.of(0)
  return indexes
    .reduce((writer, index) => writer.sint32(index), new BinaryWriter().sint32(indexes.length))
    .finish()
}

/** `message` is undefined if the payload has no indexes, as kafkajs's registry client writes it. */
export function readMessageIndexes(
  file: DescFile,
  payload: Buffer,
): { message?: DescMessage | undefined; body: Buffer } {
  const [first = 1] = payload
  if (first % 2 === 1 || first >= 0x80) return { body: payload }
  if (first === 0) return { message: file.messages[0], body: payload.subarray(1) }
  const count = first / 2
  const reader = new BinaryReader(payload.subarray(1))
  let message: DescMessage | undefined
  for (let level = 0; level < count; level++) {
    message =
      reader.pos < reader.len ? (message?.nestedMessages ?? file.messages)[reader.sint32()] : undefined
    if (message) continue
    if (count > UNAMBIGUOUS_COUNT_MAX) return { body: payload }
    throw new SerdeError('its message indexes name no message of the schema')
  }
  return { message, body: payload.subarray(1 + reader.pos) }
}

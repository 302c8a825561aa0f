/** The Protobuf codec, on @bufbuild/protobuf. */

import {
  type DescFile,
  type DescMessage,
  fromBinary,
  fromJson,
  type JsonValue,
  type Registry,
  toBinary,
  toJsonString,
} from '@bufbuild/protobuf'
import { reflect } from '@bufbuild/protobuf/reflect'
import { parseJsonExactly } from '../json.ts'
import { VALUE_DEPTH_MAX } from '../limits.ts'
import { parseReadable } from '../readable/scalars.ts'
import type { Codec } from '../schema.ts'
import { attempt } from '../value-checks.ts'
import type { Value } from '../values.ts'
import { fromMessage } from './from-message.ts'
import { readMessageIndexes, writeMessageIndexes } from './message-indexes.ts'
import { protobufRowType, ReadableMessages } from './readable.ts'
import { protobufSample } from './sample.ts'
import { toMessage } from './to-message.ts'

export interface ProtobufCodec extends Codec {
  readonly type: DescMessage
  readonly registry: Registry
}

/** Encodes `type`. Decodes the message that the payload's indexes name, or `type` if it has none. */
export function protobufCodec(type: DescMessage, registry: Registry): ProtobufCodec {
  const indexes = writeMessageIndexes(type)
  const readable = new ReadableMessages(registry)
  const action = `encode the value as ${type.typeName}`
  const write = (value: unknown): Buffer =>
    Buffer.concat([indexes, toBinary(type, toMessage(type, value).message)])
  return {
    type,
    registry,
    message: type.typeName,
    encode: (value) => attempt(action, () => write(value)),
    decode: (payload) => decodeMessage(payload, type.file, (message = type) => message),
    encodeReadable: (text) => attempt(action, () => write(readable.read(type, parseReadable(text)))),
    decodeReadable: (payload) =>
      attempt('decode the Protobuf payload', () => {
        const { message = type, body } = readMessageIndexes(type.file, payload)
        return readable.print(message, decodeBody(message, body))
      }),
    rowType: () => protobufRowType(type),
    sample: (nowMs) => protobufSample(type, nowMs),
    fromJson: (text) =>
      attempt("read Protobuf's JSON encoding", () => {
        const json = parseJsonExactly<JsonValue>(text, VALUE_DEPTH_MAX, exactNumber)
        return fromMessage(reflect(type, fromJson(type, json, { registry })))
      }),
    toJson: (value) =>
      attempt("write Protobuf's JSON encoding", () =>
        toJsonString(type, toMessage(type, value).message, {
          registry,
          useProtoFieldName: true,
          alwaysEmitImplicit: true,
        }),
      ),
  }
}

/** `select` receives the message of `writer` that the payload names, and returns the message to decode it as. */
export function decodeMessage(
  payload: Buffer,
  writer: DescFile,
  select: (written: DescMessage | undefined) => DescMessage,
): Value {
  return attempt('decode the Protobuf payload', () => {
    const { message, body } = readMessageIndexes(writer, payload)
    return decodeBody(select(message), body)
  })
}

function decodeBody(type: DescMessage, body: Uint8Array): Value {
  return fromMessage(
    reflect(type, fromBinary(type, body, { readUnknownFields: false, recursionLimit: VALUE_DEPTH_MAX })),
  )
}

/** Protobuf's JSON encoding accepts a string wherever it accepts a number. */
function exactNumber(text: string): number | string {
  return /^-?\d+$/.test(text) && !Number.isSafeInteger(Number(text)) ? text : Number(text)
}

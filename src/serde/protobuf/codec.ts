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
import type { Codec } from '../schema.ts'
import { attempt } from '../value-checks.ts'
import type { Value } from '../values.ts'
import { fromMessage } from './from-message.ts'
import { readMessageIndexes, writeMessageIndexes } from './message-indexes.ts'
import { toMessage } from './to-message.ts'

export interface ProtobufCodec extends Codec {
  readonly type: DescMessage
  readonly registry: Registry
}

/** Encodes `type`. Decodes the message that the payload's indexes name, or `type` if it has none. */
export function protobufCodec(type: DescMessage, registry: Registry): ProtobufCodec {
  const indexes = writeMessageIndexes(type)
  return {
    type,
    registry,
    message: type.typeName,
    encode: (value) =>
      attempt(`encode the value as ${type.typeName}`, () =>
        Buffer.concat([indexes, toBinary(type, toMessage(type, value).message)]),
      ),
    decode: (payload) => decodeMessage(payload, type.file, (message = type) => message),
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
    const type = select(message)
    return fromMessage(
      reflect(type, fromBinary(type, body, { readUnknownFields: false, recursionLimit: VALUE_DEPTH_MAX })),
    )
  })
}

/** Protobuf's JSON encoding accepts a string wherever it accepts a number. */
function exactNumber(text: string): number | string {
  return /^-?\d+$/.test(text) && !Number.isSafeInteger(Number(text)) ? text : Number(text)
}

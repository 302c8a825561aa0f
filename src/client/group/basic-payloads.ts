/**
 * Subscriptions and assignments with only the fields of version 0, whatever version they declare. Assignors for kafkajs
 * put their own version there. Later versions only append fields, so these codecs also read those of other clients.
 */
import { compile, encodeToBuffer } from '../../protocol/codec/compile.ts'
import { consumerProtocolAssignment, consumerProtocolSubscription } from '../../protocol/consumer-protocol.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Message } from '../../protocol/schema/message.ts'

const VERSION_BYTES = 2

export interface BasicCodec<F extends Fields> {
  encode(version: number, fields: StructInput<F>): Buffer
  /** Null if the bytes are malformed. */
  decode(bytes: Buffer): { readonly version: number; readonly fields: StructValue<F> } | null
}

function basicCodec<F extends Fields>(message: Message<F>): BasicCodec<F> {
  return {
    encode(version, fields) {
      const bytes = Buffer.concat([Buffer.alloc(VERSION_BYTES), encodeToBuffer(message, 0, fields)])
      bytes.writeInt16BE(version)
      return bytes
    },
    decode(bytes) {
      if (bytes.length < VERSION_BYTES) return null
      const decoded = compile(message, 0).decode(bytes, VERSION_BYTES)
      return decoded.ok ? { version: bytes.readInt16BE(), fields: decoded.value } : null
    },
  }
}

export const basicSubscription = basicCodec(consumerProtocolSubscription)
export const basicAssignment = basicCodec(consumerProtocolAssignment)

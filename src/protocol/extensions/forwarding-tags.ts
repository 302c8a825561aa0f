/** The tagged fields of a request that a broker forwards for a client. Brokers of earlier releases ignore them. */

import { compile, encodeToBuffer } from '../codec/compile.ts'
import { PRIVATE_TAGS } from '../private-tags.ts'
import {
  array,
  bool,
  float64,
  int32,
  struct,
  type UnknownTaggedField,
  uuid,
  type Value,
} from '../schema/field.ts'
import { message } from '../schema/message.ts'

type Tags = readonly UnknownTaggedField[]

export interface Tagged {
  readonly _unknownTaggedFields?: Tags | undefined
}

export interface CountTag {
  /** Zero is stored as no field. */
  write(count: number): Tagged
  read(struct: Tagged): number
}

const INT32_BYTES = 4

export function countTag(tag: number): CountTag {
  return {
    write(count) {
      if (count === 0) return {}
      const data = Buffer.alloc(INT32_BYTES)
      data.writeInt32BE(count)
      return { _unknownTaggedFields: [{ tag, data }] }
    },
    read({ _unknownTaggedFields: fields }) {
      const data = fields?.find((field) => field.tag === tag)?.data
      return data?.length === INT32_BYTES ? data.readInt32BE() : 0
    },
  }
}

export interface ForwardedClient {
  readonly address: string
  readonly principal: string
}

const PARTITION_TAGS = PRIVATE_TAGS.producePartition

const forwardContext = message({
  name: 'ForwardContext',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    topicId: uuid(),
    waitedMs: float64(),
    reusesSequences: bool(),
    // The client used acks=0, so the forwarded write waits for no follower.
    isUnacknowledged: bool({ tag: 0, default: false }),
  },
})

const appendPosition = message({
  name: 'AppendPosition',
  versions: [0, 0],
  flexibleSince: 0,
  fields: { leaderEpoch: int32(), baseOffset: float64(), lastOffset: float64(), logAppendTimeMs: float64() },
})

/** Where a leader wrote records that it could not acknowledge. */
export type AppendPosition = Value<typeof appendPosition>

const appendAttempts = message({
  name: 'AppendAttempts',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    attempts: array(
      struct({
        // No leader appends the write in another epoch.
        leaderEpoch: int32(),
        // The offset that the leader assigned if `isExact`, and otherwise a lower bound.
        offset: float64(),
        isExact: bool(),
        // Identifies the forwarded request. 0 if `isExact`.
        requestId: float64(),
      }),
    ),
  },
})

/** An attempt that may have appended a write. */
export type AppendAttempt = Value<typeof appendAttempts>['attempts'][number]

function tagData({ _unknownTaggedFields: fields }: Tagged, wanted: number): Buffer | undefined {
  return fields?.find(({ tag }) => tag === wanted)?.data
}

function clientTagOf(apiName: string): number {
  return apiName === 'Fetch' ? PRIVATE_TAGS.fetchRequest.client : PRIVATE_TAGS.forwardedRequest.client
}

/** In the request. */
export function writeForwardedClient(apiName: string, { address, principal }: ForwardedClient): Tags {
  return [{ tag: clientTagOf(apiName), data: Buffer.from(`${address} ${principal}`) }]
}

export function readForwardedClient(apiName: string, request: Tagged): ForwardedClient | null {
  const text = tagData(request, clientTagOf(apiName))?.toString()
  if (text === undefined) return null
  const [address = ''] = text.split(' ', 1)
  return { address, principal: text.slice(address.length + 1) }
}

/** Marks a forwarded Fetch that must not wait, not even for tiered records. */
export interface ForwardedRead {
  /** Whether the first batch may exceed the limits. It may not if the consumer's response already has records. */
  readonly atLeastOneBatch: boolean
}

export function writeForwardedRead(read: ForwardedRead | null): Tags {
  return read === null
    ? []
    : [{ tag: PRIVATE_TAGS.fetchRequest.forwardedRead, data: Buffer.of(Number(read.atLeastOneBatch)) }]
}

export function readForwardedRead(request: Tagged): ForwardedRead | null {
  const data = tagData(request, PRIVATE_TAGS.fetchRequest.forwardedRead)
  return data === undefined ? null : { atLeastOneBatch: data[0] === 1 }
}

/** Of a forwarded Fetch: the memory that the gateway has for the response. Not even the first batch may exceed it. */
export const allowedBytesTag: CountTag = countTag(PRIVATE_TAGS.fetchRequest.allowedBytes)

/** Of the response: the size of the largest batch that was left out for that reason. */
export const neededBytesTag: CountTag = countTag(PRIVATE_TAGS.fetchResponse.neededBytes)

/** In a topic of a Produce request, which holds one write. */
export function writeForwardContext(context: Value<typeof forwardContext>): Tags {
  return [{ tag: PRIVATE_TAGS.produceTopic.forwardContext, data: encodeToBuffer(forwardContext, 0, context) }]
}

export function readForwardContext(topic: Tagged): Value<typeof forwardContext> | null {
  const data = tagData(topic, PRIVATE_TAGS.produceTopic.forwardContext)
  const decoded = data === undefined ? null : compile(forwardContext, 0).decode(data)
  return decoded?.ok === true ? decoded.value : null
}

/** In a partition of a Produce request or response. */
export function writeAppendPosition(position: AppendPosition | null): Tags {
  return position === null
    ? []
    : [{ tag: PARTITION_TAGS.appendPosition, data: encodeToBuffer(appendPosition, 0, position) }]
}

export function readAppendPosition(struct: Tagged): AppendPosition | null {
  const data = tagData(struct, PARTITION_TAGS.appendPosition)
  const decoded = data === undefined ? null : compile(appendPosition, 0).decode(data)
  return decoded?.ok === true ? decoded.value : null
}

/** In a partition of a Produce request, where the last one is the request's own, or of its response. */
export function writeAppendAttempts(attempts: readonly AppendAttempt[], isIdempotent: boolean): Tags {
  const tag = isIdempotent ? PARTITION_TAGS.idempotentAttempts : PARTITION_TAGS.attempts
  return attempts.length === 0 ? [] : [{ tag, data: encodeToBuffer(appendAttempts, 0, { attempts }) }]
}

export function readAppendAttempts(partition: Tagged): readonly AppendAttempt[] | null {
  const data =
    tagData(partition, PARTITION_TAGS.attempts) ?? tagData(partition, PARTITION_TAGS.idempotentAttempts)
  const decoded = data === undefined ? null : compile(appendAttempts, 0).decode(data)
  return decoded?.ok === true ? decoded.value.attempts : null
}

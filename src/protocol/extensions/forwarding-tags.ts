/** The tagged fields of a request that a broker forwards for a client. Brokers of earlier releases ignore them. */
import { compile, encodeToBuffer } from '../codec/compile.ts'
import { float64, int32, type UnknownTaggedField, type Value } from '../schema/field.ts'
import { message } from '../schema/message.ts'

type Tags = readonly UnknownTaggedField[]

export interface Tagged {
  readonly _unknownTaggedFields?: Tags | undefined
}

const TAG = 10_001

const appendPosition = message({
  name: 'AppendPosition',
  versions: [0, 0],
  flexibleSince: 0,
  fields: { leaderEpoch: int32(), baseOffset: float64(), lastOffset: float64(), logAppendTimeMs: float64() },
})

/** Where a leader wrote records that it could not acknowledge. */
export type AppendPosition = Value<typeof appendPosition>

function tagData({ _unknownTaggedFields: fields }: Tagged): Buffer | undefined {
  return fields?.find(({ tag }) => tag === TAG)?.data
}

/** In a request, the client's principal. In a topic of a Produce request, the topic id. */
export function writeTaggedText(text: string): Tags {
  return [{ tag: TAG, data: Buffer.from(text) }]
}

export function readTaggedText(struct: Tagged): string | null {
  return tagData(struct)?.toString() ?? null
}

/** In a partition of a Produce request or response. */
export function writeAppendPosition(position: AppendPosition | null): Tags {
  return position === null ? [] : [{ tag: TAG, data: encodeToBuffer(appendPosition, 0, position) }]
}

export function readAppendPosition(struct: Tagged): AppendPosition | null {
  const data = tagData(struct)
  const decoded = data === undefined ? null : compile(appendPosition, 0).decode(data)
  return decoded?.ok === true ? decoded.value : null
}

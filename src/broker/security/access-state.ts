/** What two brokers compare to find out whether they grant the same access. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../protocol/tagged-int64.ts'

export interface AccessState {
  /** In the metadata log. It says which of two different states is newer. */
  readonly appliedOffset: number
  /** Of the users, tokens and ACLs. A controller that stops may leave the brokers at different offsets with the same access. */
  readonly checksum: number
}

const checksums = new WeakMap<object, number>()

/** Does not depend on the order of the entries. An ACL never changes, so its id stands for it. */
function checksumOf<Value>(
  entries: Iterable<readonly [string, Value]>,
  textOf: (value: Value) => string,
): number {
  return checksums.getOrInsertComputed(entries, () => {
    let sum = 0
    for (const [key, value] of entries) {
      const bytes = Buffer.from(`${key} ${textOf(value)}`)
      sum += crc32c(bytes, 0, bytes.length)
    }
    return sum
  })
}

export function accessStateOf({
  image,
  appliedOffset,
}: {
  readonly image: MetadataImage
  readonly appliedOffset: number
}): AccessState {
  const checksum =
    checksumOf(image.acls, () => '') +
    checksumOf(image.scramUsers, ({ storedKey }) => storedKey.toString('hex')) +
    checksumOf(image.delegationTokens, ({ expirationTimestamp }) => String(expirationTimestamp))
  return { appliedOffset, checksum }
}

const TAGS = PRIVATE_TAGS.describeHealthResponse

export function writeAccessState({ appliedOffset, checksum }: AccessState): UnknownTaggedField[] {
  return [
    ...writeTaggedInt64(TAGS.appliedOffset, appliedOffset),
    ...writeTaggedInt64(TAGS.accessChecksum, checksum),
  ]
}

/** Null if the broker has not reported it. */
export function readAccessState(fields: readonly UnknownTaggedField[] | undefined): AccessState | null {
  const appliedOffset = readTaggedInt64(TAGS.appliedOffset, fields)
  const checksum = readTaggedInt64(TAGS.accessChecksum, fields)
  if (appliedOffset === null || checksum === null) return null
  return { appliedOffset: Number(appliedOffset), checksum: Number(checksum) }
}

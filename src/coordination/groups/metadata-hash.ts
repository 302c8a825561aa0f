/** The hash by which a group notices that its topics have changed. */
import { crc32c } from '../../protocol/records/crc32c.ts'

/** Does not depend on the order. It differs from Kafka's hash, which costs a migrated group one epoch. */
export function hashOf(texts: Iterable<string>): bigint {
  let sum = 0
  let count = 0
  for (const text of texts) {
    const bytes = Buffer.from(text)
    sum += crc32c(bytes, 0, bytes.length) >>> 0
    count++
  }
  return BigInt.asIntN(64, (BigInt(count) << 48n) + BigInt(sum))
}

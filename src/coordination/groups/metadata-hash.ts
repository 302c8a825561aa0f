/** The hash by which a group notices that its topics have changed. */
import { crc32c } from '../../protocol/records/crc32c.ts'

/**
 * The hash does not depend on the order of `texts`. It differs from Kafka's, so a group migrated from Kafka bumps its
 * epoch once.
 */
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

/** Checks that lookups by offset and by timestamp find the right batch. */
import type { ManagedWorld } from './managed-world.ts'
import type { PartitionModel } from './partition-model.ts'

/** The offset after the first batch. */
function nextOffsetIn(bytes: Buffer): number {
  return Number(bytes.readBigInt64BE(0)) + bytes.readInt32BE(23) + 1
}

/** Throws if a lookup is wrong. `bytes` is the whole log from its start offset. */
export function checkLookups(
  world: ManagedWorld,
  model: PartitionModel,
  bytes: Buffer,
  roll: (limit: number) => number,
): void {
  const log = world.log()
  const { logStartOffset: start, logEndOffset: end } = log
  const offset = start + roll(end - start + 1)
  const found = world.read(log, offset)
  const isThere = found.length === 0 ? offset === end : nextOffsetIn(found) > offset
  if (!isThere || !bytes.subarray(bytes.length - found.length).equals(found))
    throw new Error(`${found.length} bytes are read from ${offset} on`)
  const { batches } = model
  for (const batch of [batches[roll(batches.length + 1)], batches.at(-1)]) {
    const timestampMs = (batch?.timestampMs ?? 0) - roll(2)
    const expected = `offset ${model.offsetAt(timestampMs, start)}`
    let actual: string | null = null
    log.offsetForTimestamp(timestampMs, (one, error) => {
      actual = error ?? `offset ${one?.offset ?? null}`
    })
    while (actual === null) world.settle()
    if (actual !== expected) throw new Error(`at ${timestampMs}: ${actual}, not ${expected}`)
  }
}

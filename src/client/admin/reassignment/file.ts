/** Reads and writes the JSON of `kafka-reassign-partitions.sh`. */
import type { PlacedPartition } from './plan.ts'

const INT32_MAX = 2 ** 31 - 1

const isId = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= INT32_MAX

function fieldsOf(value: unknown, known: readonly string[], where: string): Record<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new Error(`${where} must be an object`)
  const unknown = Object.keys(value).find((key) => !known.includes(key))
  if (unknown !== undefined) throw new Error(`${where} has the unknown field ${JSON.stringify(unknown)}`)
  return value as Record<string, unknown>
}

function parseEntry(entry: unknown, where: string): PlacedPartition {
  const fields = fieldsOf(entry, ['topic', 'partition', 'replicas', 'log_dirs'], where)
  const { topic, partition, replicas, log_dirs: logDirs = [] } = fields
  if (typeof topic !== 'string' || topic === '') throw new Error(`${where} needs a "topic"`)
  if (!isId(partition)) throw new Error(`${where} needs a "partition" number`)
  if (!Array.isArray(replicas) || replicas.length === 0 || !replicas.every(isId))
    throw new Error(`${where} needs "replicas", a list of broker ids`)
  if (new Set(replicas).size < replicas.length) throw new Error(`${where} lists a broker twice`)
  if (!Array.isArray(logDirs) || logDirs.some((directory) => directory !== 'any'))
    throw new Error(`${where} has "log_dirs" other than "any"; use kafka-reassign-partitions.sh for those`)
  return { topic, partition, replicas }
}

/** Returns the wanted replicas of each partition. Throws for anything that it would otherwise have to ignore. */
export function parseReassignments(text: string): PlacedPartition[] {
  const { version = 1, partitions } = fieldsOf(JSON.parse(text), ['version', 'partitions'], 'the file')
  if (version !== 1) throw new Error('"version" must be 1')
  if (!Array.isArray(partitions) || partitions.length === 0) throw new Error('it lists no "partitions"')
  const seen = new Set<string>()
  return partitions.map((entry, index) => {
    const placed = parseEntry(entry, `entry ${index + 1}`)
    const key = `${placed.partition} ${placed.topic}`
    if (seen.has(key)) throw new Error(`entry ${index + 1} repeats an earlier partition`)
    seen.add(key)
    return placed
  })
}

/** One line per partition, for editing. */
export function formatReassignments(partitions: readonly PlacedPartition[]): string {
  const lines = partitions.map(
    ({ topic, partition, replicas }) => `  ${JSON.stringify({ topic, partition, replicas })}`,
  )
  return `{"version":1,"partitions":[\n${lines.join(',\n')}\n]}\n`
}

/**
 * Kafka's text format for offset checkpoints and leader epoch checkpoints.
 *
 * A file has a version line, a count line and one line per entry. It has no checksum, so parsing is strict: a
 * partial line, a wrong count or an unexpected byte invalidates the whole file. A torn checkpoint counts as
 * missing, never as offset 0.
 */

const VERSION = 0

export interface PartitionOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface EpochStart {
  readonly epoch: number
  readonly startOffset: number
}

/** Returns null if the file is malformed. */
function entryLines(content: Buffer): string[] | null {
  const lines = content.toString('utf8').split('\n')
  // Without the final newline, the file may be truncated inside a number.
  if (lines.pop() !== '') return null
  const [version, count, ...entries] = lines
  if (version !== String(VERSION) || count !== String(entries.length)) return null
  return entries
}

function encode(entries: readonly string[]): Buffer {
  return Buffer.from(`${[String(VERSION), String(entries.length), ...entries].join('\n')}\n`)
}

function parseNonNegative(text: string | undefined): number | null {
  if (text === undefined || !/^\d{1,16}$/.test(text)) return null
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : null
}

export function encodePartitionOffsets(entries: readonly PartitionOffset[]): Buffer {
  return encode(entries.map((entry) => `${entry.topic} ${entry.partition} ${entry.offset}`))
}

/** Returns null if the file is malformed. */
export function decodePartitionOffsets(content: Buffer): PartitionOffset[] | null {
  const lines = entryLines(content)
  if (lines === null) return null
  const entries: PartitionOffset[] = []
  for (const line of lines) {
    const [topic, partitionText, offsetText, ...rest] = line.split(' ')
    const partition = parseNonNegative(partitionText)
    const offset = parseNonNegative(offsetText)
    if (topic === undefined || partition === null || offset === null || rest.length > 0) return null
    entries.push({ topic, partition, offset })
  }
  return entries
}

export function encodeEpochStarts(entries: readonly EpochStart[]): Buffer {
  return encode(entries.map((entry) => `${entry.epoch} ${entry.startOffset}`))
}

/** Returns null if the file is malformed or its entries do not increase. */
export function decodeEpochStarts(content: Buffer): EpochStart[] | null {
  const lines = entryLines(content)
  if (lines === null) return null
  const entries: EpochStart[] = []
  for (const line of lines) {
    const [epochText, startText, ...rest] = line.split(' ')
    const epoch = parseNonNegative(epochText)
    const startOffset = parseNonNegative(startText)
    if (epoch === null || startOffset === null || rest.length > 0) return null
    const previous = entries.at(-1)
    if (previous !== undefined && (epoch <= previous.epoch || startOffset < previous.startOffset)) return null
    entries.push({ epoch, startOffset })
  }
  return entries
}

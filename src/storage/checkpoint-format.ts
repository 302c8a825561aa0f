/**
 * Kafka's text format for offset checkpoints and leader epoch checkpoints, which Sluice's synced epochs also use.
 *
 * A file has a version line, a count line and one line per entry. Kafka writes no checksum, so parsing is strict: a
 * partial line, a wrong count or an unexpected byte invalidates the whole file. A torn checkpoint counts as
 * missing, never as offset 0.
 */
import {
  hasValidParity,
  offsetWithParity,
  type Trailer,
  verifiedContent,
  withChecksum,
} from './checksums/text-checksum.ts'

const VERSION = 0

/** The checksum is stored as the offset of an extra last entry, whose topic name is not a legal one. */
const CHECKSUM_TOPIC = '#crc32c'
export const OFFSETS_TRAILER: Trailer = { before: `${CHECKSUM_TOPIC} 0 `, after: '\n' }

export interface PartitionOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface NamedBatch {
  readonly baseOffset: number
  readonly crc: number
}

/** The log that a recovery point belongs to. */
export interface DescribedLog {
  readonly topicId: string
  /** The last batch below the recovery point, or one shortly before it. */
  readonly lastBatch: NamedBatch | null
}

export interface EpochStart {
  readonly epoch: number
  readonly startOffset: number
}

export interface SyncedEpochEntry {
  readonly topicId: string
  readonly partition: number
  readonly epoch: number
  readonly offset: number
  readonly previousEpoch: number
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

function encode(entries: readonly string[], count = entries.length): Buffer {
  return Buffer.from(`${[String(VERSION), String(count), ...entries].join('\n')}\n`)
}

function parseNonNegative(text: string | undefined): number | null {
  if (text === undefined || !/^\d{1,16}$/.test(text)) return null
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : null
}

export function encodePartitionOffsets(entries: readonly PartitionOffset[]): Buffer {
  const lines = entries.map((entry) => `${entry.topic} ${entry.partition} ${entry.offset}`)
  return withChecksum(encode(lines, lines.length + 1), OFFSETS_TRAILER)
}

/** Returns null if the file is malformed, or has more than one flipped bit. */
export function decodePartitionOffsets(content: Buffer): PartitionOffset[] | null {
  const verified = verifiedContent(content, OFFSETS_TRAILER)
  const lines = verified === null ? null : entryLines(verified)
  if (lines === null) return null
  const entries: PartitionOffset[] = []
  for (const line of lines) {
    const [topic, partitionText, offsetText, ...rest] = line.split(' ')
    const partition = parseNonNegative(partitionText)
    const offset = parseNonNegative(offsetText)
    if (topic === undefined || partition === null || offset === null || rest.length > 0) return null
    if (topic !== CHECKSUM_TOPIC) entries.push({ topic, partition, offset })
  }
  return entries
}

/**
 * A description is stored as an entry of its own at offset 0, with a topic name that is not a legal one. Kafka and earlier
 * releases ignore it, and drop it when they rewrite the file.
 */
export function descriptionEntry(
  topic: string,
  partition: number,
  { topicId, lastBatch }: DescribedLog,
): PartitionOffset {
  const batch = lastBatch === null ? '' : `:${lastBatch.baseOffset}:${lastBatch.crc}`
  return { topic: `#${topic}:${topicId}${batch}`, partition, offset: 0 }
}

/** Returns null for an ordinary entry. */
export function parseDescription(entry: PartitionOffset): (DescribedLog & { readonly topic: string }) | null {
  const [, topic, topicId, baseOffset, crc] = /^#([^:]+):([^:]+)(?::(\d+):(\d+))?$/.exec(entry.topic) ?? []
  if (topic === undefined || topicId === undefined) return null
  return {
    topic,
    topicId,
    lastBatch: crc === undefined ? null : { baseOffset: Number(baseOffset), crc: Number(crc) },
  }
}

export function encodeSyncedEpochs(entries: readonly SyncedEpochEntry[]): Buffer {
  const lines = entries.map(({ topicId, partition, epoch, offset, previousEpoch }) =>
    [topicId, partition, epoch, offset, previousEpoch].join(' '),
  )
  return withChecksum(encode(lines, lines.length + 1), OFFSETS_TRAILER)
}

/** Returns null if the file is malformed, or has more than one flipped bit. */
export function decodeSyncedEpochs(content: Buffer): SyncedEpochEntry[] | null {
  const verified = verifiedContent(content, OFFSETS_TRAILER)
  const lines = verified === null ? null : entryLines(verified)
  if (lines?.pop()?.startsWith(OFFSETS_TRAILER.before) !== true) return null
  const entries: SyncedEpochEntry[] = []
  for (const line of lines) {
    const [, topicId, ...numbers] = /^(\S+) (\d+) (-1|\d+) (\d+) (-1|\d+)$/.exec(line) ?? []
    if (topicId === undefined) return null
    const [partition = 0, epoch = 0, offset = 0, previousEpoch = 0] = numbers.map(Number)
    entries.push({ topicId, partition, epoch, offset, previousEpoch })
  }
  return entries
}

export function encodeEpochStarts(entries: readonly EpochStart[]): Buffer {
  return encode(
    entries.map(({ epoch, startOffset }) => `${epoch} ${offsetWithParity(startOffset, String(epoch))}`),
  )
}

/** Returns null if the file is malformed or corrupt, or its entries do not increase. */
export function decodeEpochStarts(content: Buffer): EpochStart[] | null {
  const lines = entryLines(content)
  if (lines === null) return null
  const entries: EpochStart[] = []
  for (const line of lines) {
    const [epochText, startText = '', ...rest] = line.split(' ')
    const epoch = parseNonNegative(epochText)
    const startOffset = parseNonNegative(startText)
    if (epoch === null || startOffset === null || rest.length > 0) return null
    if (!hasValidParity(startText, epochText)) return null
    const previous = entries.at(-1)
    if (previous !== undefined && (epoch <= previous.epoch || startOffset < previous.startOffset)) return null
    entries.push({ epoch, startOffset })
  }
  return entries
}

/**
 * The bytes of a journal, version 1. `src/storage/README.md` has the layout.
 *
 * The file consists of frames, each of which starts at a block. The first two are empty, and name the sequence number of
 * the oldest frame that a replay needs. The others form a ring, and hold the entries of one sync each.
 */
import { BATCH_HEADER_BYTES, batchSizeBytes, isCrcValid, lastOffset } from '../../protocol/records/batch.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { DiskError } from '../../runtime/disk.ts'
import { correctBit, correctBitAfterCrc } from '../checksums/bit-correction.ts'

export const JOURNAL_FILE = 'sluice-journal'
/** A frame fills whole pages, so a write never reads a page first, and never tears an earlier frame. */
export const BLOCK_BYTES = 4096
export const RING_POSITION = 2 * BLOCK_BYTES
export const FRAME_HEADER_BYTES = 32
/** The size of a journal that needs no replay. It is not 0, because other programs and corrupt file systems leave empty files. */
export const SPENT_JOURNAL_BYTES = 1

const VERSION = 1
/** The positions of the header's fields. It starts with the CRC of the other fields. */
const AT = { version: 4, salt: 8, sequence: 16, bodyBytes: 24, bodyCrc: 28 }
/** The position, the length of the batches, and the length of the path. */
const ENTRY_HEADER_BYTES = 4 + 4 + 2
const SEGMENT_PATH = /^[\w.-]+-\d+\/\d{20}\.log$/

/** Batches at a position of a segment file. An entry without batches releases the file: its earlier entries are void. */
export interface JournalEntry {
  /** Relative to the log directory. */
  readonly path: string
  readonly position: number
  readonly buffers: readonly Buffer[]
}

export interface JournaledWrite {
  readonly position: number
  readonly bytes: Buffer
}

export interface JournalContents {
  /** What a replay must write, by relative path and oldest first. */
  readonly writes: ReadonlyMap<string, readonly JournaledWrite[]>
  /** False if a frame before the last one is missing. */
  readonly isComplete: boolean
  /** The last frame, if it is invalid. Either its write was interrupted, or it was corrupted after its sync. */
  readonly tornFrame: Buffer | null
}

interface Frame {
  readonly position: number
  readonly sequence: number
  /** The header and the body. */
  readonly bytes: Buffer
}

/** False for the files of future, stray and deleted logs, and for segments that are being swapped or deleted. */
export function isLiveSegmentPath(path: string): boolean {
  return SEGMENT_PATH.test(path)
}

export function entryBytes(path: string, batchBytes: number): number {
  return ENTRY_HEADER_BYTES + path.length + batchBytes
}

/** Encodes into `target`, and returns the blocks that the frame fills. */
export function encodeFrame(
  target: Buffer,
  salt: bigint,
  sequence: number,
  entries: readonly JournalEntry[],
): Buffer {
  let end = FRAME_HEADER_BYTES
  for (const { path, position, buffers } of entries) {
    const start = end
    end += entryBytes(path, 0)
    for (const buffer of buffers) {
      target.set(buffer, end)
      end += buffer.length
    }
    target.writeUInt32BE(position, start)
    target.writeUInt32BE(end - start - entryBytes(path, 0), start + 4)
    target.writeUInt16BE(path.length, start + 8)
    target.write(path, start + ENTRY_HEADER_BYTES, 'latin1')
  }

  target.writeUInt32BE(VERSION, AT.version)
  target.writeBigUInt64BE(salt, AT.salt)
  target.writeBigUInt64BE(BigInt(sequence), AT.sequence)
  target.writeUInt32BE(end - FRAME_HEADER_BYTES, AT.bodyBytes)
  target.writeUInt32BE(crc32c(target, FRAME_HEADER_BYTES, end), AT.bodyCrc)
  target.writeUInt32BE(crc32c(target, AT.version, FRAME_HEADER_BYTES), 0)
  return target.subarray(0, Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES).fill(0, end)
}

/** Corrects single flipped bits in `content`. Throws `DiskError` for a later version. */
export function decodeJournal(content: Buffer): JournalContents {
  const frames = findFrames(content)
  const starts = frames.filter(({ position }) => position < RING_POSITION).map(({ sequence }) => sequence)
  let nextSequence = Math.max(0, ...starts)
  let isComplete = starts.length > 0
  const needed = frames
    .filter(({ position, sequence }) => position >= RING_POSITION && sequence >= nextSequence)
    .sort((a, b) => a.sequence - b.sequence)

  const writes = new Map<string, JournaledWrite[]>()
  for (const frame of needed) {
    // A frame is written only after its predecessor was synced.
    if (frame.sequence !== nextSequence) isComplete = false
    const entries = decodeEntries(frame)
    if (entries === null) continue
    nextSequence = frame.sequence + 1
    for (const [path, write] of entries) {
      if (write.bytes.length === 0) writes.delete(path)
      else if (writes.has(path)) writes.get(path)?.push(write)
      else writes.set(path, [write])
    }
  }
  const torn = needed.findLast(({ sequence }) => sequence >= nextSequence)
  return { writes, isComplete, tornFrame: torn?.bytes ?? null }
}

/** The offset after the last batch of a segment's writes. */
export function endOffsetOf(writes: readonly JournaledWrite[]): number {
  let endOffset = 0
  for (const { bytes } of writes.slice(-1))
    for (let at = 0; at < bytes.length; at += batchSizeBytes(bytes, at)) endOffset = lastOffset(bytes, at) + 1
  return endOffset
}

/**
 * A block in the middle of a frame holds a client's bytes, which could imitate a header. Such an imitation cannot have the
 * journal's random salt. The salt is taken from one of the first three blocks, which start a frame unless they are zeroed.
 */
function findFrames(content: Buffer): Frame[] {
  const frames: Frame[] = []
  let salt: bigint | undefined
  for (let position = 0; position + BLOCK_BYTES <= content.length; position += BLOCK_BYTES) {
    const header = Buffer.from(content.subarray(position, position + FRAME_HEADER_BYTES))
    if (!correctBitAfterCrc(header)) continue
    if (position <= RING_POSITION) salt ??= header.readBigUInt64BE(AT.salt)
    if (header.readBigUInt64BE(AT.salt) !== salt) continue
    if (header.readUInt32BE(AT.version) !== VERSION)
      throw new DiskError(
        'EOTHER',
        JOURNAL_FILE,
        'A later version of Sluice wrote the journal. Start that version once.',
      )

    content.set(header, position)
    frames.push({
      position,
      sequence: Number(header.readBigUInt64BE(AT.sequence)),
      bytes: content.subarray(position, position + FRAME_HEADER_BYTES + header.readUInt32BE(AT.bodyBytes)),
    })
  }
  return frames
}

/** Null if the frame's body is torn or corrupt. */
function decodeEntries({ bytes }: Frame): [path: string, JournaledWrite][] | null {
  let rest = bytes.subarray(FRAME_HEADER_BYTES)
  if (!correctBit(rest, bytes.readUInt32BE(AT.bodyCrc))) return null

  // In a large torn frame, some flipped bit may give the right CRC by chance. So the entries are checked too.
  const entries: [string, JournaledWrite][] = []
  while (rest.length >= ENTRY_HEADER_BYTES) {
    const start = ENTRY_HEADER_BYTES + rest.readUInt16BE(8)
    const end = start + rest.readUInt32BE(4)
    const path = rest.toString('latin1', ENTRY_HEADER_BYTES, start)
    const write = { position: rest.readUInt32BE(0), bytes: rest.subarray(start, end) }
    if (end > rest.length || !isLiveSegmentPath(path) || !areValidBatches(write.bytes)) return null
    entries.push([path, write])
    rest = rest.subarray(end)
  }
  return rest.length === 0 ? entries : null
}

function areValidBatches(bytes: Buffer): boolean {
  let position = 0
  while (bytes.length - position >= BATCH_HEADER_BYTES) {
    const sizeBytes = batchSizeBytes(bytes, position)
    if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > bytes.length - position || !isCrcValid(bytes, position))
      return false
    position += sizeBytes
  }
  return position === bytes.length
}

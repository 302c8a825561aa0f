/** A range of one partition's records that is uploaded as a whole: one object for each directory that the records go to. */
import type { SinkRecord } from '../../api/index.ts'
import { type Extent, Spool } from '../common/spool.ts'
import type { Block, Encoder } from './formats/format.ts'

/** What a small Buffer costs beside its bytes. */
const BUFFER_OVERHEAD_BYTES = 128

export interface PendingObject {
  readonly prefix: string
  readonly firstOffset: number
  readonly spooled: (Extent & { readonly count: number })[]
  buffered: Buffer[]
  /** Only an object whose name is `ours` may replace an existing one. It is `unknown` if the store does not say. */
  name: 'unchecked' | 'ours' | 'unknown'
}

export interface SegmentStart {
  readonly offset: number
  /** The record at which the partition halts if the upload fails. */
  readonly original: SinkRecord['original']
  /** A committed decision has given the segment its names. */
  readonly isReplay: boolean
  readonly encoder: Encoder
  /** The wall-clock time of all its records. */
  readonly clockMs: number
  /** The extracted time of its first record. */
  readonly timeMs: number
  readonly dueMs: number
}

export class Segment {
  readonly start: SegmentStart
  /** By prefix. An object is removed once it is uploaded. */
  readonly objects = new Map<string, PendingObject>()
  endOffset: number
  recordCount = 0
  sizeBytes = 0
  memoryBytes = 0
  readonly #spool = new Spool()

  constructor(start: SegmentStart) {
    this.start = start
    this.endOffset = start.offset
  }

  add(prefix: string, offset: number, bytes: Buffer): void {
    let object = this.objects.get(prefix)
    if (object === undefined) {
      const name = this.start.isReplay ? 'ours' : 'unchecked'
      object = { prefix, firstOffset: offset, spooled: [], buffered: [], name }
      this.objects.set(prefix, object)
    }
    object.buffered.push(bytes)
    this.endOffset = offset + 1
    this.recordCount++
    this.sizeBytes += bytes.length
    this.memoryBytes += bytes.length + BUFFER_OVERHEAD_BYTES
  }

  /** All objects share one spool, so that their number costs neither memory nor file descriptors. */
  async spill(): Promise<void> {
    const objects = [...this.objects.values()].filter(({ buffered }) => buffered.length > 0)
    if (objects.length === 0) return
    let { position } = await this.#spool.append(Buffer.concat(objects.flatMap(({ buffered }) => buffered)))
    for (const object of objects) {
      const length = object.buffered.reduce((sum, bytes) => sum + bytes.length, 0)
      object.spooled.push({ position, length, count: object.buffered.length })
      object.buffered = []
      position += length
    }
    this.memoryBytes = 0
  }

  async *blocksOf({ spooled, buffered }: PendingObject): AsyncIterable<Block> {
    for (const extent of spooled) yield { bytes: await this.#spool.read(extent), count: extent.count }
    if (buffered.length > 0) yield { bytes: Buffer.concat(buffered), count: buffered.length }
  }

  discard(): Promise<void> {
    return this.#spool.close()
  }
}

/**
 * Divides a partition into segments, and uploads each so that a restart cannot duplicate a record.
 *
 * Where a segment ends and which directory it goes to may depend on the clock. A task that decided anew after a crash would put
 * the same records in other objects. So the decision is committed first:
 *
 * 1. Commit the segment's first offset, with its end and its clock time as the metadata. A former owner is fenced here.
 * 2. Upload its objects.
 * 3. Commit a later offset, which replaces the metadata.
 *
 * A task that finds such metadata replays that segment, and overwrites its objects with the same records.
 */
import type { PartitionOffset, SinkRecord, SinkTaskContext, TopicPartition } from '../../api/index.ts'
import type { Bucket } from './bucket.ts'
import type { S3Config } from './config.ts'
import type { Format } from './formats/format.ts'
import type { Partitioner } from './partitioner.ts'
import { Segment } from './segment.ts'

const OBJECTS_PER_SEGMENT_MAX = 1000
const DECISION = /^sluice-s3 end=(\d+) clock=(\d+)$/

export interface WriterEnvironment {
  readonly config: S3Config
  readonly context: SinkTaskContext
  readonly bucket: Bucket
  readonly format: Format
  readonly partitioner: Partitioner
}

export class PartitionWriter {
  readonly #env: WriterEnvironment
  readonly #partition: TopicPartition
  #open: Segment | null = null
  /** Complete, and waiting for their upload. */
  readonly #sealed: Segment[] = []
  #replay: { readonly endOffset: number; readonly clockMs: number } | null
  /** After a retriable error, the worker delivers a batch again. */
  #nextOffset = 0

  constructor(env: WriterEnvironment, partition: TopicPartition, committedMetadata = '') {
    this.#env = env
    this.#partition = partition
    const [, end, clock] = DECISION.exec(committedMetadata) ?? []
    this.#replay = end === undefined ? null : { endOffset: Number(end), clockMs: Number(clock) }
  }

  get memoryBytes(): number {
    return this.#sealed.reduce((sum, segment) => sum + segment.memoryBytes, this.#open?.memoryBytes ?? 0)
  }

  /** Throws a DataError for a record that cannot be stored. */
  append(record: SinkRecord, nowMs: number): void {
    const { config, format, partitioner } = this.#env
    const { offset } = record.original
    if (offset < this.#nextOffset) return
    this.#advanceTo(offset)
    this.#nextOffset = offset + 1

    const encoder = format.encoderFor(record)
    const bytes = encoder.encode(record)
    const timeMs = partitioner.timeOf(record)
    if (
      this.#open &&
      (this.#open.start.encoder.identity !== encoder.identity || this.#isPastInterval(timeMs))
    )
      this.#seal()

    const clockMs = this.#open?.start.clockMs ?? this.#replay?.clockMs ?? nowMs
    const prefix = partitioner.prefixOf(record, timeMs ?? clockMs)
    this.#open ??= new Segment({
      offset,
      encoder,
      clockMs,
      timeMs: timeMs ?? clockMs,
      dueMs: this.#dueMs(nowMs),
    })
    this.#open.add(prefix, offset, bytes)

    const { recordCount, sizeBytes, objects } = this.#open
    const isFull =
      recordCount >= config['flush.size'] ||
      sizeBytes >= config['rotate.size.bytes'] ||
      objects.size >= OBJECTS_PER_SEGMENT_MAX
    if (isFull && this.#replay === null) this.#seal()
    this.#advanceTo(offset + 1)
  }

  sealIfDue(nowMs: number): void {
    if (this.#replay === null && this.#open !== null && nowMs >= this.#open.start.dueMs) this.#seal()
  }

  async upload(): Promise<void> {
    const { config, context, bucket, format } = this.#env
    for (let segment = this.#sealed[0]; segment !== undefined; segment = this.#sealed[0]) {
      const { offset, clockMs, encoder } = segment.start
      const metadata = `sluice-s3 end=${segment.endOffset} clock=${clockMs}`
      // The group is rebalancing. The next `put` tries again, unless the partition is closed first.
      if (!(await context.commit([{ ...this.#partition, offset, metadata }]))) return
      for (const object of segment.objects.values()) {
        const name = String(object.firstOffset).padStart(config['filename.offset.zero.pad.width'], '0')
        await bucket.upload(object.prefix + name + format.extension, encoder.toFile(segment.blocksOf(object)))
        segment.objects.delete(object.prefix)
      }
      this.#sealed.shift()
      await segment.discard()
      context.requestCommit()
    }
  }

  /** `consumed` includes the records that never reached the task. Returns nothing while a commit would erase a decision. */
  committable(consumed: PartitionOffset): PartitionOffset[] {
    this.#advanceTo(consumed.offset)
    if (this.#replay !== null || this.#sealed.length > 0) return []
    return [this.#open === null ? consumed : { ...this.#partition, offset: this.#open.start.offset }]
  }

  async spill(): Promise<void> {
    for (const segment of [...this.#sealed, this.#open]) await segment?.spill()
  }

  async discard(): Promise<void> {
    for (const segment of [...this.#sealed, this.#open]) await segment?.discard()
  }

  #advanceTo(offset: number): void {
    if (this.#replay === null || offset < this.#replay.endOffset) return
    this.#replay = null
    this.#seal()
  }

  #seal(): void {
    if (this.#open !== null) this.#sealed.push(this.#open)
    this.#open = null
  }

  #isPastInterval(timeMs: number | null): boolean {
    const intervalMs = this.#env.config['rotate.interval.ms']
    if (timeMs === null || intervalMs <= 0 || this.#replay !== null || this.#open === null) return false
    return timeMs - this.#open.start.timeMs >= intervalMs
  }

  #dueMs(nowMs: number): number {
    const { config, partitioner } = this.#env
    const fallbackMs = config['rotate.schedule.interval.ms'] > 0 ? -1 : config['rotate.max.age.ms']
    const ageMs = config['rotate.interval.ms'] > 0 ? config['rotate.interval.ms'] : fallbackMs
    return Math.min(ageMs > 0 ? nowMs + ageMs : Infinity, partitioner.nextBoundaryMs(nowMs))
  }
}

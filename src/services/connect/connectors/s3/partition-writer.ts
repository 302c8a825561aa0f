/**
 * Divides a partition into segments, and uploads each so that a restart neither duplicates a record nor overwrites another.
 *
 * Where a segment ends and which directory it goes to may depend on the clock. A task that decided anew after a crash would put
 * the same records in other objects. So the decision is committed first:
 *
 * 1. Check that the segment's names are free. A recreated or truncated topic uses the offsets in them again.
 * 2. Commit the segment's first offset, with its end and its clock time as the metadata. A former owner is fenced here.
 * 3. Upload its objects.
 * 4. Commit a later offset, which replaces the metadata.
 *
 * A task that finds such metadata replays that segment, and overwrites its objects with the same records.
 */
import { partitionName } from '../../../../client/internal.ts'
import { toError } from '../../../../common/errors.ts'
import type { Bucket } from '../../../../runtime/node/objects/bucket.ts'
import { S3Error } from '../../../../runtime/objects/s3-error.ts'
import type { PartitionOffset, SinkRecord, SinkTaskContext, TopicPartition } from '../../api/index.ts'
import type { S3Config } from './config.ts'
import type { Format } from './formats/format.ts'
import type { Partitioner } from './partitioner.ts'
import { type PendingObject, Segment } from './segment.ts'

const OBJECTS_PER_SEGMENT_MAX = 1000
const DECISION = /^sluice-s3 end=(\d+) clock=(\d+)$/
const UNCHECKED_NAMES =
  'The sink may not look objects up, so only If-None-Match keeps a recreated topic from overwriting them, and some stores ignore that. Grant s3:GetObject and s3:ListBucket'

/** Resolves to false if the commit is refused. */
type Commit = (offset: number, metadata: string) => Promise<boolean>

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
  #nextOffset = 0
  /** Records below it are copies, because the worker delivers a batch again after a transient error. */
  #repeatedBelow = 0
  #state: 'writing' | 'recordFailed' | 'uploadFailed' = 'writing'
  #isPaused = false

  constructor(env: WriterEnvironment, partition: TopicPartition, committedMetadata = '') {
    this.#env = env
    this.#partition = partition
    const [, end, clock] = DECISION.exec(committedMetadata) ?? []
    this.#replay = end === undefined ? null : { endOffset: Number(end), clockMs: Number(clock) }
  }

  get memoryBytes(): number {
    return this.#sealed.reduce((sum, segment) => sum + segment.memoryBytes, this.#open?.memoryBytes ?? 0)
  }

  /** The size of what `rotate` would release for upload. */
  get openBytes(): number {
    return this.#replay === null ? (this.#open?.sizeBytes ?? 0) : 0
  }

  append(record: SinkRecord, nowMs: number): void {
    const { offset } = record.original
    if (offset < this.#repeatedBelow || this.#state !== 'writing') return
    // The log was truncated. The buffered records may be the last copy, and cannot share a range with their successors.
    if (offset < this.#nextOffset) this.#interrupt()
    this.#advanceTo(offset)
    this.#nextOffset = offset + 1

    try {
      this.#add(record, nowMs)
      this.#advanceTo(offset + 1)
    } catch (error) {
      if (this.#env.context.handleFailure(record, toError(error)) === 'skipped') return
      this.#state = 'recordFailed'
      this.rotate()
    }
  }

  /** Call it when `put` ends. */
  onBatchEnd(willRepeat: boolean): void {
    this.#repeatedBelow = willRepeat ? this.#nextOffset : 0
  }

  /** Ends the open segment, unless a committed decision says where it ends. */
  rotate(): void {
    if (this.#replay === null) this.#endSegment()
  }

  rotateIfDue(nowMs: number): void {
    if (this.#open !== null && nowMs >= this.#open.start.dueMs) this.rotate()
  }

  /** Throws only transient errors. Any other halts the partition. */
  async upload(): Promise<void> {
    const { context } = this.#env
    await this.#uploadSealed((offset, metadata) => context.commit([{ ...this.#partition, offset, metadata }]))

    // While commits fail, more records would only grow the spool.
    const mustPause = this.#sealed.length > 0
    if (mustPause !== this.#isPaused) context[mustPause ? 'pause' : 'resume']([this.#partition])
    this.#isPaused = mustPause
  }

  /** For a deleted topic, which has no offsets to commit and cannot be replayed. */
  async uploadRest(): Promise<void> {
    this.#interrupt()
    await this.#uploadSealed(async () => true)
  }

  /** `consumed` includes the records that never reached the task. Returns nothing while a commit would erase a decision. */
  committable(consumed: PartitionOffset): PartitionOffset[] {
    this.#advanceTo(consumed.offset)
    if (this.#replay !== null || this.#sealed.length > 0 || this.#state === 'uploadFailed') return []
    return [this.#open === null ? consumed : { ...this.#partition, offset: this.#open.start.offset }]
  }

  async spill(): Promise<void> {
    for (const segment of [...this.#sealed, this.#open]) await segment?.spill()
  }

  async discard(): Promise<void> {
    const segments = [...this.#sealed.splice(0), this.#open]
    this.#open = null
    for (const segment of segments) await segment?.discard()
  }

  #add(record: SinkRecord, nowMs: number): void {
    const { config, format, partitioner } = this.#env
    const { offset } = record.original
    const encoder = format.encoderFor(record)
    const bytes = encoder.encode(record)
    const timeMs = partitioner.timeOf(record)
    if (this.#open?.start.encoder.identity !== encoder.identity || this.#isPastInterval(timeMs)) this.#seal()

    const clockMs = this.#open?.start.clockMs ?? this.#replay?.clockMs ?? nowMs
    const prefix = partitioner.prefixOf(record, timeMs ?? clockMs)
    this.#open ??= new Segment({
      offset,
      // Without its content, which would retain the whole fetch.
      original: { ...record.original, key: null, value: null, headers: [] },
      encoder,
      clockMs,
      timeMs: timeMs ?? clockMs,
      dueMs: this.#dueMs(nowMs),
      isReplay: this.#replay !== null,
    })
    this.#open.add(prefix, offset, bytes)

    const { recordCount, sizeBytes, objects } = this.#open
    const isFull =
      recordCount >= config['flush.size'] ||
      sizeBytes >= config['rotate.size.bytes'] ||
      objects.size >= OBJECTS_PER_SEGMENT_MAX
    if (isFull) this.rotate()
  }

  async #uploadSealed(commit: Commit): Promise<void> {
    const { context } = this.#env
    for (let segment = this.#sealed[0]; segment !== undefined; segment = this.#sealed[0]) {
      try {
        // The group is rebalancing. The next `put` tries again, unless the partition is closed first.
        if (!(await this.#uploadSegment(segment, commit))) return
      } catch (error) {
        context.handleFailure(segment.start, toError(error))
        this.#state = 'uploadFailed'
        return await this.discard()
      }
      this.#sealed.shift()
      await segment.discard()
      context.requestCommit()
    }
  }

  /** Returns false if a commit was refused. */
  async #uploadSegment(segment: Segment, commit: Commit): Promise<boolean> {
    const { bucket } = this.#env
    const { offset, clockMs, encoder } = segment.start
    // The commit withdraws the decision, which would let a restart overwrite objects. It fails if a new owner wrote them.
    const giveUp = async (error: Error): Promise<false> => {
      if (await commit(offset, '')) throw error
      return false
    }

    const taken = await this.#findTaken(segment)
    if (taken !== undefined) return await giveUp(this.#takenError(taken))
    if (!(await commit(offset, `sluice-s3 end=${segment.endOffset} clock=${clockMs}`))) return false

    for (const object of segment.objects.values()) {
      const file = encoder.toFile(segment.blocksOf(object))
      try {
        await bucket.upload(this.#keyOf(object), file, {
          partBytes: this.#env.config['s3.part.size'],
          ifAbsent: object.name !== 'ours',
        })
      } catch (error) {
        if (object.name === 'ours' || !(error instanceof S3Error) || error.blame === 'transient') throw error
        return await giveUp(error.status === 412 ? this.#takenError(object) : error)
      }
      segment.objects.delete(object.prefix)
    }
    return true
  }

  /** A name that was free is ours, so that an upload whose response was lost can be repeated. */
  async #findTaken(segment: Segment): Promise<PendingObject | undefined> {
    const { bucket, context } = this.#env
    for (const object of segment.objects.values()) {
      if (object.name !== 'unchecked') continue
      const exists = await bucket.exists(this.#keyOf(object))
      if (exists) return object
      object.name = exists === null ? 'unknown' : 'ours'
      context.setWarning('existing objects', exists === null ? UNCHECKED_NAMES : null)
    }
    return undefined
  }

  #keyOf({ prefix, firstOffset }: PendingObject): string {
    const { config, format } = this.#env
    return (
      prefix + String(firstOffset).padStart(config['filename.offset.zero.pad.width'], '0') + format.extension
    )
  }

  #takenError(object: PendingObject): Error {
    return new Error(
      `The object ${this.#keyOf(object)} exists, and may be the last copy of other records. The offsets of ${partitionName(this.#partition)} repeat if its topic was recreated or truncated, or if they were reset. Move the earlier objects or set another topics.dir, and restart the task`,
    )
  }

  #advanceTo(offset: number): void {
    if (this.#replay !== null && offset >= this.#replay.endOffset) this.#endSegment()
  }

  /** An unfinished replay must not overwrite its objects, which may have more records than were read again. */
  #interrupt(): void {
    if (this.#replay !== null)
      for (const object of this.#open?.objects.values() ?? []) object.name = 'unchecked'
    this.#endSegment()
  }

  #endSegment(): void {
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

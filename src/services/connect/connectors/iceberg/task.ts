/**
 * A task buffers rows, and commits them to the table together with their offsets.
 *
 * One rule makes that exactly-once: a commit is valid only if the table's position of each partition is where the buffered rows
 * began. Otherwise the task drops its rows, and reads on from the table's positions. It need not know whether the cause was a
 * zombie, a rollback, or its own commit whose response was lost.
 */
import { isDeepStrictEqual } from 'node:util'
import { partitionName } from '../../../../client/internal.ts'
import { toError } from '../../../../common/errors.ts'
import {
  type DeletedRecords,
  type PartitionOffset,
  RetriableError,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '../../api/index.ts'
import { Batch } from './batch.ts'
import type { Catalog, NewSchema } from './catalog/catalog.ts'
import { checkOnlyTopic, checkTable, type IcebergConfig, newTableProperties } from './config.ts'
import { type Cursor, fetchCursors, groupOffsetOf } from './cursors.ts'
import { currentLayout, historyOf, type Layout, type Metadata } from './format/metadata.ts'
import { Maintenance } from './maintenance/maintenance.ts'
import {
  describeLosses,
  hasOnlyCopiedPositions,
  POSITIONS_KEY,
  type Positions,
  positionsOf,
} from './positions.ts'
import { CAPTURED_TYPES_KEY, type Change, Changes } from './rows/changes.ts'
import { MisfitCounts } from './rows/overflow.ts'
import { RowMapper } from './rows/row-mapper.ts'
import { Table } from './table.ts'

const SCHEMA_ATTEMPTS_MAX = 5

type Ends = Map<Cursor, PartitionOffset>

function countBefore(end: number, ranges: readonly DeletedRecords[]): number {
  return ranges.reduce((count, { offset, nextOffset }) => count + (offset < end ? nextOffset - offset : 0), 0)
}

export class IcebergTask implements SinkTask {
  readonly #catalog: Catalog
  readonly #config: IcebergConfig
  readonly #context: SinkTaskContext
  readonly #maintenance: Maintenance | null
  readonly #assigned = new Map<string, TopicPartition>()
  /** The records of a partition without a cursor are dropped, until `put` has moved the consumer. */
  readonly #cursors = new Map<string, Cursor>()
  readonly #misfitCounts = new MisfitCounts()
  readonly #changes: Changes | null
  #table: Table | null = null
  #mapper: RowMapper
  #batch: Batch
  #commitDueMs = 0
  /** The last `put` has failed, so the next has the same records. */
  #isRepeat = false

  constructor(catalog: Catalog, config: IcebergConfig, context: SinkTaskContext) {
    this.#catalog = catalog
    this.#config = config
    this.#context = context
    this.#maintenance =
      context.taskId === 0 && config['iceberg.maintenance.enabled'] ? new Maintenance(context) : null
    this.#changes = config['iceberg.tables.change-column']
      ? new Changes(config['unavailable.value.placeholder'])
      : null
    this.#mapper = new RowMapper(undefined, config, context, this.#misfitCounts)
    this.#batch = new Batch(context.clock)
  }

  open(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#assigned.set(partitionName(partition), partition)
    this.#context.pause(partitions)
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const { clock, random } = this.#context
    if (!this.#isRepeat) this.#checkContinuity(records)
    this.#isRepeat = true
    await this.#append(records)

    // An idle task loads the table too, and so notices a rollback. The jitter keeps tasks from colliding each time.
    if (clock.monotonicMs() >= this.#commitDueMs) {
      await this.#commit()
      const intervalMs = this.#config['iceberg.control.commit.interval-ms']
      this.#commitDueMs = clock.monotonicMs() + intervalMs - random.below(Math.ceil(intervalMs / 10))
      if (this.#table) this.#maintenance?.start(this.#table)
    }

    // Only here is it certain that no record from before a seek will still be delivered.
    if (this.#cursors.size < this.#assigned.size) await this.#seekToTable()
    this.#isRepeat = false
  }

  async preCommit(current: readonly PartitionOffset[], isClosing: boolean): Promise<PartitionOffset[]> {
    if (isClosing) await this.#commit()
    return current.flatMap(({ topic, partition }) => {
      const cursor = this.#cursors.get(partitionName({ topic, partition }))
      return cursor === undefined ? [] : groupOffsetOf(cursor)
    })
  }

  onRecordsDeleted(deleted: DeletedRecords): void {
    const cursor = this.#cursors.get(partitionName(deleted))
    if (cursor) cursor.lost = [...cursor.lost, deleted]
  }

  onTopicDeleted(): Promise<void> {
    return this.#commit()
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const name of partitions.map(partitionName)) {
      // Its rows share their files with those of the other partitions.
      const cursor = this.#cursors.get(name)
      if (cursor && cursor.next > cursor.start) this.#dropRows()
      this.#cursors.delete(name)
      this.#assigned.delete(name)
    }
  }

  async stop(): Promise<void> {
    await this.#maintenance?.running
  }

  #checkContinuity(records: readonly SinkRecord[]): void {
    for (const { original, topicId } of records) {
      const cursor = this.#cursors.get(partitionName(original))
      if (cursor === undefined) continue
      if (topicId === undefined) throw new Error('The Iceberg sink needs brokers that have topic ids')
      if (topicId !== cursor.topicId) this.#dropRows()
      else if (original.offset < cursor.next)
        throw new Error(
          `${partitionName(original)} has lost records before offset ${cursor.next}, and will reuse their offsets. Roll the table back to before the loss, or write to a new table`,
        )
    }
  }

  async #append(records: readonly SinkRecord[]): Promise<void> {
    const halted = new Set<string>()
    for (const record of records) {
      if (this.#batch.isFull) {
        await this.#batch.upload(this.#table as Table)
        this.#commitDueMs = 0
      }
      for (let attempt = 0; ; attempt++) {
        const needed = this.#take(record, records, halted)
        if (needed === null) break
        if (attempt === SCHEMA_ATTEMPTS_MAX)
          throw new RetriableError("Changes of the table's schema keep conflicting with other writers")
        await this.#changeTable(needed)
      }
    }
  }

  /** Returns the layout that the table needs before it can take the record. */
  #take(record: SinkRecord, peers: readonly SinkRecord[], halted: Set<string>): (Layout & NewSchema) | null {
    const name = partitionName(record.original)
    const cursor = this.#cursors.get(name)
    if (cursor === undefined || record.original.offset < cursor.next || halted.has(name)) return null

    try {
      if (record.value !== null || this.#config['behavior.on.null.values'] !== 'ignore') {
        const event = this.#changes?.describe(record, cursor.order)
        const result = this.#mapper.map(event ?? record, peers)
        if ('schema' in result) return result
        this.#batch.add(this.#mapper.layout as Layout, result)
        if (event) this.#onChangeTaken(cursor, event.change)
      }
    } catch (error) {
      if (this.#context.handleFailure(record, toError(error)) === 'halted') halted.add(name)
    }
    if (!halted.has(name)) cursor.next = record.original.offset + 1
    return null
  }

  #onChangeTaken(cursor: Cursor, { key, op, order }: Change): void {
    cursor.order = order
    if (op === null || (key === null && op !== 't'))
      this.#context.setWarning(
        'changes',
        `Some records of ${cursor.topic} have no key or are no change events, so a view of the current rows leaves them out`,
      )
  }

  /** Does nothing if another writer has changed the schema, because `needed` was derived from the old one. */
  async #changeTable(needed: Layout & NewSchema): Promise<void> {
    const mapper = this.#mapper
    const table = await this.#refresh()
    if (mapper !== this.#mapper) return

    const properties = this.#changes?.properties
    if (table) await table.commit({ newSchema: needed, ...(properties && { properties }) })
    else {
      await this.#catalog.create(needed, {
        ...newTableProperties(this.#context.properties),
        ...(properties && { ...properties, [CAPTURED_TYPES_KEY]: 'true' }),
      })
      // Commit at once, so that the user can query the new table without waiting for the interval.
      this.#commitDueMs = 0
    }
    await this.#refresh()
  }

  async #commit(): Promise<void> {
    const table = await this.#refresh()
    if (table === null) return
    const ends = await this.#fetchEnds()
    if (ends === null || this.#advance(table.metadata, ends) === null) return this.#dropRows()
    if (ends.size === 0) return

    const id = table.newSnapshotId()
    const committed = await table.commitSnapshot({
      id,
      operation: 'append',
      added: await this.#batch.writeManifests(table, id),
      rebase: (metadata, kept) => {
        const positions = this.#advance(metadata, ends)
        return positions && { kept, positions }
      },
    })
    if (committed === null) return this.#dropRows()

    for (const [cursor, { offset }] of ends) {
      // The consumer can report a loss during the commit.
      const lost = cursor.lost.filter((range) => range.offset >= offset)
      Object.assign(cursor, { stored: offset, start: offset, next: offset, lost })
    }
    this.#batch = new Batch(this.#context.clock)
    this.#adopt(committed)
    this.#context.setWarning(
      'overflow',
      this.#misfitCounts.describe(this.#config['iceberg.tables.overflow-column']),
    )
    this.#context.requestCommit()
  }

  /**
   * The offsets of the partitions that have advanced, also over transaction markers and skipped records. Null if the task has rows
   * beyond a record whose dead letter was refused, or if an offset belongs to a later topic.
   */
  async #fetchEnds(): Promise<Ends | null> {
    const ends: Ends = new Map()
    for (const end of await this.#context.processed()) {
      const cursor = this.#cursors.get(partitionName(end))
      if (cursor === undefined) continue
      const offset = Math.max(end.offset, cursor.start)
      if (offset < cursor.next) return null
      if (offset === cursor.start) continue
      if ((end.topicId ?? cursor.topicId) !== cursor.topicId) return null
      ends.set(cursor, end)
    }
    return ends
  }

  /** The positions after a commit on top of `metadata`, or null if that commit would be invalid. */
  #advance(metadata: Metadata, ends: Ends): Positions | null {
    // A retry of the commit has a newer version of the table.
    checkOnlyTopic(metadata, this.#config)
    const connector = this.#context.connectorName
    const positions = { ...positionsOf(metadata) }
    for (const { topic, topicId, partition, stored } of this.#cursors.values()) {
      const found = positions[topicId]
      const offset = found?.offsets[partition]
      if (offset === stored) continue
      // With different transforms, each of two connectors would skip what the other has read.
      if (found && found.connector !== connector && (offset ?? 0) > (stored ?? 0))
        throw new Error(
          `The connector ${found.connector} also writes ${topic} to this table. Delete one of the two`,
        )
      return null
    }

    for (const [{ topic, topicId, partition, order, lost }, end] of ends)
      positions[topicId] = {
        name: topic,
        connector,
        offsets: { ...positions[topicId]?.offsets, [partition]: end.offset },
        epochs: { ...positions[topicId]?.epochs, [partition]: end.leaderEpoch },
        orders:
          order > 0n
            ? { ...positions[topicId]?.orders, [partition]: String(order) }
            : positions[topicId]?.orders,
        lost: (positions[topicId]?.lost ?? 0) + countBefore(end.offset, lost) || undefined,
      }
    return this.#batch.canCommitTo(metadata) ? positions : null
  }

  /** Deletes no file, because a commit with an unknown outcome may refer to it. */
  #dropRows(): void {
    this.#context.log.info("Dropped the uncommitted rows, to continue from the table's offsets")
    this.#batch = new Batch(this.#context.clock)
    this.#cursors.clear()
  }

  async #seekToTable(): Promise<void> {
    const table = await this.#refresh()
    const partitions = [...this.#assigned].flatMap(([name, partition]) =>
      this.#cursors.has(name) ? [] : partition,
    )
    const positions = table ? positionsOf(table.metadata) : {}
    for (const cursor of await fetchCursors(partitions, table?.metadata, this.#config, this.#context)) {
      const { topic, topicId, partition, start } = cursor
      this.#cursors.set(partitionName(cursor), cursor)
      this.#context.seek({
        topic,
        partition,
        offset: start,
        leaderEpoch: positions[topicId]?.epochs?.[partition] ?? -1,
      })
      this.#context.resume([{ topic, partition }])
    }
    this.#context.requestCommit()
  }

  async #refresh(): Promise<Table | null> {
    const table = await Table.load(this.#catalog, this.#context)
    checkTable(table?.metadata, this.#config)
    this.#adopt(table)
    return table
  }

  #adopt(table: Table | null): void {
    const before = this.#table?.metadata
    const metadata = table?.metadata
    this.#table = table
    if (metadata) this.#changes?.onTableLoaded(metadata)
    if (before && before['table-uuid'] !== metadata?.['table-uuid']) this.#dropRows()

    const schemaState = (one?: Metadata): unknown =>
      one && [currentLayout(one), one['last-column-id'], one.schemas.length]
    if (!isDeepStrictEqual(schemaState(before), schemaState(metadata)))
      this.#mapper = new RowMapper(metadata, this.#config, this.#context, this.#misfitCounts)

    const last =
      metadata &&
      historyOf(metadata).find(({ summary }) => summary?.operation === 'append' && POSITIONS_KEY in summary)
    if (last) this.#context.setLastCommit(last['timestamp-ms'])
    this.#context.setWarning(
      'lost records',
      metadata ? describeLosses(metadata, this.#config['iceberg.accepted-lost-offsets']) : null,
    )
    if (metadata && hasOnlyCopiedPositions(metadata))
      this.#context.setWarning(
        'history',
        "Another engine has expired all of the sink's snapshots. If the table was rolled back before that, the sink cannot know, and does not copy those rows again",
      )
  }
}

/** Reads a task's tables in turn on one connection. A table that fails stops alone. */
import { toError } from '../../../../../common/errors.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import {
  isRetriable,
  type SourcePartition,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
} from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import type { TableReader } from './table-reader.ts'

export class JdbcSourceTask implements SourceTask {
  readonly #database: Database
  readonly #context: SourceTaskContext
  readonly #readers: readonly TableReader[]
  readonly #halted = new Set<TableReader>()

  constructor(database: Database, readers: readonly TableReader[], context: SourceTaskContext) {
    this.#database = database
    this.#readers = readers
    this.#context = context
  }

  async poll(): Promise<SourceRecord[]> {
    const { clock, signal } = this.#context
    const reader = this.#nextReader()
    if (!reader?.isReading) await pause(clock, (reader?.dueAtMs ?? Infinity) - clock.monotonicMs(), signal)
    if (reader === undefined || signal.aborted || this.#halted.has(reader)) return []
    return await this.#context.watch(`${reader.label} from ${this.#database.label}`, this.#read(reader))
  }

  onHalted(partition: SourcePartition): void {
    for (const reader of this.#readers)
      if (reader.partition.table === partition.table) this.#halted.add(reader)
  }

  stop(): void {
    this.#database.close()
  }

  #nextReader(): TableReader | undefined {
    const reading = this.#readers.find((one) => one.isReading)
    if (reading !== undefined && !this.#halted.has(reading)) return reading
    if (reading !== undefined) {
      // Its cursor may occupy the connection.
      this.#database.close()
      reading.isReading = false
    }
    return this.#readers.filter((one) => !this.#halted.has(one)).sort((a, b) => a.dueAtMs - b.dueAtMs)[0]
  }

  async #read(reader: TableReader): Promise<SourceRecord[]> {
    if (!reader.isReading) this.#database.discardIfLost()
    // A refused login concerns every table, and so fails the task.
    await this.#database.open()
    // The worker forgets a retry once any table has been read.
    const subject = `the last read of ${reader.label}`
    try {
      const records = await this.#database.run((session) => reader.read(session))
      this.#context.setWarning(subject, null)
      return records
    } catch (error) {
      // The cursor went with the connection. The next read starts from the last offset, after the tables that are due.
      reader.isReading = false
      reader.dueAtMs = this.#context.clock.monotonicMs()
      if (this.#context.signal.aborted) throw error
      if (isRetriable(error)) {
        this.#context.setWarning(subject, `Cannot read ${reader.label} yet: ${toError(error).message}`)
        throw error
      }

      const exists = await this.#database.run((session) => reader.describe(session))
      if (exists) this.#halt(reader, toError(error))
      return []
    }
  }

  #halt(reader: TableReader, cause: Error): void {
    this.#halted.add(reader)
    const advice = 'Its offset is kept: fix the cause, and restart the task'
    this.#context.halt(
      reader.partition,
      new Error(`Cannot read ${reader.label}: ${cause.message}. ${advice}`, { cause }),
    )
  }
}

/** Runs statements and queries without a cluster, on the test driver of `sluice/streams`. Each record is processed to the end. */
import type { RecordHeaders, Topic } from '../../../client/index.ts'
import { TestDriver } from '../../../streams/test-driver.ts'
import {
  applyCommand,
  type Catalog,
  COMMAND_VERSION,
  type Command,
  EMPTY_CATALOG,
  type PersistentQuery,
  requireSource,
} from '../catalog/catalog.ts'
import type { Config } from '../catalog/config.ts'
import { SqlError } from '../errors.ts'
import { failurePolicy } from '../execution/failures.ts'
import { registerSchemas } from '../execution/schemas.ts'
import { rowEncoder } from '../execution/topics.ts'
import { buildTopology } from '../execution/topology.ts'
import { MemorySchemas } from '../formats/schema-store.ts'
import { FunctionLibrary } from '../functions/library.ts'
import { type CommandStatement, isCommand, planCommand } from '../planner/commands.ts'
import { checkWritable, evaluateValues, insertedRow } from '../planner/insert-values.ts'
import { stepsOf } from '../planner/plan.ts'
import type { TopicDetails } from '../planner/topics.ts'
import { Session } from '../session.ts'
import type { InsertValues, Statement } from '../syntax/ast.ts'

export interface RawRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestampMs: number
  readonly headers: RecordHeaders
}

interface RunningQuery {
  readonly query: PersistentQuery
  readonly driver: TestDriver
  /** By topic, how many records it has been given. */
  readonly positions: Map<string, number>
}

const bytes = { serialize: (value: Buffer) => value, deserialize: (value: Buffer) => value }
const rawTopic = (name: string): Topic<Buffer, Buffer> => ({ name, key: bytes, value: bytes })

export class Sandbox {
  readonly schemas = new MemorySchemas()
  readonly session = new Session()
  /** A topic that is not here exists too, with `defaultPartitions`, once a declared source names it. */
  readonly topics = new Map<string, TopicDetails>()
  readonly processingLog: string[] = []
  readonly functions: FunctionLibrary
  catalog: Catalog = EMPTY_CATALOG
  defaultPartitions = 1
  readonly #records = new Map<string, RawRecord[]>()
  readonly #running = new Map<string, RunningQuery>()

  constructor(functions = new FunctionLibrary()) {
    this.functions = functions
  }

  get config(): Config {
    return this.session.config
  }

  recordsOf(topic: string): RawRecord[] {
    if (!this.#records.has(topic)) this.#records.set(topic, [])
    return this.#records.get(topic) as RawRecord[]
  }

  /** Returns a statement that it does not execute, such as an assertion. */
  async execute(written: string): Promise<Statement | null> {
    const { statement, text } = this.session.parse(written, this.catalog)
    if (statement.kind === 'set') this.session.set(statement)
    else if (statement.kind === 'insert-values') await this.#insert(statement)
    else if (isCommand(statement)) await this.#command(statement, text)
    else return statement
    return null
  }

  async produce(topic: string, record: RawRecord): Promise<void> {
    this.recordsOf(topic).push(record)
    await this.#settle()
  }

  async #insert(statement: InsertValues): Promise<void> {
    const source = requireSource(this.catalog, statement.name)
    checkWritable(source)
    const row = insertedRow(source, evaluateValues(statement, source, this.functions))
    const record = (await rowEncoder(source, this.schemas))(row)
    await this.produce(source.topic, { ...record, timestampMs: record.timestampMs ?? 0, headers: [] })
  }

  async #command(statement: CommandStatement, text: string): Promise<void> {
    const { catalog, functions, config, schemas } = this
    const isDeclared = statement.kind === 'create-source' && !statement.properties.has('PARTITIONS')
    const describe = (topic: string): Promise<TopicDetails | null> => {
      if (isDeclared && !this.topics.has(topic))
        this.topics.set(topic, { partitions: this.defaultPartitions, replicas: 1 })
      return Promise.resolve(this.topics.get(topic) ?? null)
    }
    const planned = await planCommand(statement, {
      text,
      catalog,
      functions,
      config,
      schemas,
      topics: { describe },
    })

    const { newTopic, deleted, id, changes } = planned
    if (newTopic)
      this.topics.set(newTopic.name, { partitions: newTopic.partitions, replicas: newTopic.replicas ?? 1 })
    await registerSchemas(planned, schemas)

    const command: Command = {
      version: COMMAND_VERSION,
      base: catalog.sequence,
      id,
      statement: text,
      changes,
    }
    // Through JSON, like a server's commands.
    this.catalog = applyCommand(catalog, JSON.parse(JSON.stringify(command)))

    if (deleted !== undefined)
      for (const entries of [this.topics, this.#records]) entries.delete(deleted.topic)
    for (const queryId of this.#running.keys())
      if (!this.catalog.queries.has(queryId)) this.#running.delete(queryId)
    if (planned.query !== undefined)
      await this.#start(this.catalog.queries.get(planned.query.id) as PersistentQuery)
    await this.#settle()
  }

  /** A replaced query continues with the state and the positions of the old one. */
  async #start(query: PersistentQuery): Promise<void> {
    const environment = {
      functions: this.functions,
      schemas: this.schemas,
      config: new Map(Object.entries(query.properties)),
      skipped: new Set(query.skipped),
      report: (message: string) => void this.processingLog.push(message),
    }
    const topology = await buildTopology(query.plan, environment)
    const old = this.#running.get(query.id)
    const driver = new TestDriver(topology, { onError: failurePolicy(environment), continues: old?.driver })
    const topics = stepsOf(query.plan.root).flatMap((step) =>
      step.kind === 'source' ? [step.source.topic] : [],
    )
    this.#running.set(query.id, {
      query,
      driver,
      positions: old?.positions ?? new Map(topics.map((topic) => [topic, 0])),
    })
  }

  async #settle(): Promise<void> {
    for (let round = 0; await this.#round(); round++)
      if (round > 10_000) throw new SqlError('The queries feed each other without end')
  }

  /** Returns whether any query had input. */
  async #round(): Promise<boolean> {
    let hasWorked = false
    for (const { query, driver, positions } of this.#running.values()) {
      if (this.catalog.queries.get(query.id)?.isPaused) continue
      for (const [topic, position] of positions) {
        const records = this.recordsOf(topic).slice(position)
        positions.set(topic, position + records.length)
        for (const record of records) await driver.pipeAsync(rawTopic(topic), record)
        const writers = [...this.#running.values()].filter((other) => other.query.plan.sink?.topic === topic)
        for (const writer of writers) await driver.passTime(topic, writer.driver.timeOf(topic))
        hasWorked ||= records.length > 0
      }
      const { sink } = query.plan
      if (sink !== null) this.recordsOf(sink.topic).push(...driver.read(rawTopic(sink.topic)))
    }
    return hasWorked
  }
}

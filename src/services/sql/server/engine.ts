/** What the API works on: the catalog, the running queries, and the statements that change them or write records. */

import { type Client, ClientError, type Producer } from '../../../client/index.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import { ANONYMOUS } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Rights } from '../../common/security/rights.ts'
import { Shares } from '../../common/security/shares.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { type Catalog, COMMAND_VERSION } from '../catalog/catalog.ts'
import type { Config } from '../catalog/config.ts'
import { describeKind, layoutOf, type Source } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import type { Skip } from '../execution/failures.ts'
import { registerSchemas } from '../execution/schemas.ts'
import { rowEncoder } from '../execution/topics.ts'
import { envelopeSchemaOf } from '../formats/envelope.ts'
import { schemaTypeOf } from '../formats/format.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import { type CommandStatement, type PlannedCommand, planCommand } from '../planner/commands.ts'
import { checkWritable, type InsertedRow } from '../planner/insert-values.ts'
import type { NewTopic, TopicLookup } from '../planner/topics.ts'
import type { Applications } from './applications.ts'
import { authorizeCommand, authorizePlanning, guarded } from './authorization.ts'
import type { CommandLog } from './command-log.ts'
import type { SqlConfig } from './config.ts'
import type { PersistentQueries } from './persistent-queries.ts'
import { scanTopic } from './topic-scan.ts'

export interface EngineParts {
  readonly world: ServiceWorld
  readonly client: Client
  readonly config: SqlConfig
  readonly commands: CommandLog
  readonly functions: FunctionLibrary
  readonly schemas: SchemaStore
  readonly subjectGuard: SubjectGuard | null
  readonly applications: Applications
  readonly queries: PersistentQueries
}

const ATTEMPTS_MAX = 10
const WAITING_COMMANDS_MAX = 100
const KEYS_SAMPLED = 1_000

function unlessUnknown(error: unknown): null {
  if (error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return null
  throw error
}

export class Engine implements EngineParts {
  readonly world: ServiceWorld
  readonly client: Client
  readonly config: SqlConfig
  readonly commands: CommandLog
  readonly functions: FunctionLibrary
  readonly schemas: SchemaStore
  readonly subjectGuard: SubjectGuard | null
  readonly applications: Applications
  readonly queries: PersistentQueries
  readonly #producer: Producer
  readonly #waiting = new Shares(WAITING_COMMANDS_MAX)
  #lastCommand: Promise<unknown> = Promise.resolve()

  readonly topics: TopicLookup = {
    describe: async (name) => {
      const [details] = (await this.client.admin.describeTopics([name]).catch(unlessUnknown)) ?? []
      return details === undefined
        ? null
        : { partitions: details.partitions.length, replicas: details.partitions[0]?.replicas.length ?? 1 }
    },
  }

  constructor(parts: EngineParts) {
    this.world = parts.world
    this.client = parts.client
    this.config = parts.config
    this.commands = parts.commands
    this.functions = parts.functions
    this.schemas = parts.schemas
    this.subjectGuard = parts.subjectGuard
    this.applications = parts.applications
    this.queries = parts.queries
    this.#producer = parts.client.producer()
  }

  get catalog(): Catalog {
    return this.commands.catalog
  }

  /** One at a time, because each is planned on the result of the one before. With `isOnce`, a statement that took effect before is skipped. */
  execute(
    statement: CommandStatement,
    text: string,
    config: Config,
    { isOnce = false, caller = ANONYMOUS } = {},
  ): Promise<PlannedCommand & { readonly sequence: number }> {
    const release = this.#waiting.take(caller.identity)
    if (release === null) throw new HttpError(42_900, 'Too many statements are waiting. Try again.')
    const result = this.#lastCommand
      .then(() => this.#execute(statement, text, config, isOnce, caller.rights))
      .finally(release)
    this.#lastCommand = reportedElsewhere(result)
    return result
  }

  /** Returns a function that writes one row, and resolves when it is stored. */
  async openWriter(source: Source): Promise<(row: InsertedRow) => Promise<unknown>> {
    checkWritable(source)
    const encode = await rowEncoder(source, this.schemas)
    const keySchemas = await this.#fetchKeySchemas(source)
    return (row) => {
      const record = encode(row)
      if (keySchemas.some((schema) => schema !== envelopeSchemaOf(record.key)))
        throw new SqlError(
          `Cannot insert into ${describeKind(source)}: the keys of topic ${source.topic} are in a connector's envelope, and an inserted key would have other bytes, so the row could appear twice. Change the row in the connector's source instead.`,
        )
      return this.#producer.send(source.topic, record)
    }
  }

  close(): Promise<void> {
    return this.#producer.close()
  }

  /** The schemas in the envelopes of a table's first keys. The declaration does not say whether its keys have one. */
  async #fetchKeySchemas(source: Source): Promise<string[]> {
    const { format, usesJsonSchemas } = layoutOf(source, 'key')
    const opensEnvelopes = format.name === 'JSON_CONNECT' || (format.name === 'JSON' && usesJsonSchemas)
    if (source.kind !== 'TABLE' || !opensEnvelopes) return []

    const { signal } = new AbortController()
    // Records that retention has removed meanwhile are no rows of the table.
    const options = { from: 'earliest', ends: true, signal, report: () => {} } as const
    for await (const records of await scanTopic(this.client, source.topic, options)) {
      const sample = records.slice(0, KEYS_SAMPLED)
      if (sample.length > 0) return [...new Set(sample.flatMap(({ key }) => envelopeSchemaOf(key) ?? []))]
    }
    return []
  }

  async #execute(
    statement: CommandStatement,
    text: string,
    config: Config,
    isOnce: boolean,
    rights: Rights,
  ): Promise<PlannedCommand & { readonly sequence: number }> {
    const { functions } = this
    const { schemas, topics } = guarded(this, rights)
    const skipsOf = (id: string): Skip[] =>
      this.queries.runs.get(id)?.problems.flatMap(({ skip }) => skip ?? []) ?? []
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const catalog = await this.commands.catchUp()
      if (isOnce && this.commands.statements.has(text))
        return { id: '', message: 'Executed before', changes: [], sequence: -1 }

      await authorizePlanning(statement, catalog, rights)
      const planned = await planCommand(statement, {
        text,
        catalog,
        functions,
        config,
        schemas,
        topics,
        skipsOf,
      })
      const { id, changes, deleted } = planned
      if (changes.length === 0) return { ...planned, sequence: -1 }
      await authorizeCommand(planned, catalog, rights)

      await this.#prepare(planned, catalog, schemas)
      const command = { version: COMMAND_VERSION, base: catalog.sequence, id, statement: text, changes }
      if (!(await this.commands.submit(command))) continue

      await this.queries.settled()
      if (deleted !== undefined) await this.#deleteData(deleted)
      return { ...planned, sequence: catalog.sequence }
    }
    throw new HttpError(50_301, 'Statements on other servers kept coming first. Try again.')
  }

  async #prepare(planned: PlannedCommand, catalog: Catalog, schemas: SchemaStore): Promise<void> {
    const { newTopic, query } = planned
    const isNewQuery = query !== undefined && !catalog.queries.has(query.id)
    if (isNewQuery && catalog.queries.size >= this.config.persistentQueriesMax)
      throw new SqlError(
        `There are ${catalog.queries.size} persistent queries already, which is ksql.query.persistent.active.limit`,
      )

    await registerSchemas(planned, schemas)
    if (newTopic) await this.#createTopic(newTopic)
    if (isNewQuery)
      await this.applications.commitStart(
        this.applications.idOf(query),
        query.plan.root,
        new Map(Object.entries(query.properties)),
      )
  }

  async #createTopic({ replicas, prefersLongerRetention, configs, ...layout }: NewTopic): Promise<void> {
    const { admin } = this.client
    const topic = { ...layout, ...(replicas !== undefined && { replicationFactor: replicas }) }
    const { 'retention.ms': leastMs, ...others } = configs
    const [trial] = prefersLongerRetention
      ? await admin.createTopics([{ ...topic, configs: others }], {
          ifNotExists: true,
          validateOnly: true,
          includeConfigs: true,
        })
      : []
    const defaultMs = Number(trial?.configs?.['retention.ms'])
    const keepsDefault = defaultMs < 0 || defaultMs > Number(leastMs)
    await admin.createTopics([{ ...topic, configs: keepsDefault ? others : configs }], { ifNotExists: true })
  }

  async #deleteData(source: Source): Promise<void> {
    await this.client.admin.deleteTopics([source.topic]).catch(unlessUnknown)
    for (const { format, subject } of [layoutOf(source, 'key'), layoutOf(source, 'value')])
      if (schemaTypeOf(format) !== null) await this.schemas.delete(subject)
  }
}

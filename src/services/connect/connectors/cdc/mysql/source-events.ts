/** The parts of events that only MySQL and MariaDB have: the `source` block, and the records for DDL. */

import { type Schema, type SourceRecord, type Struct, schemas, type TaskContext } from '../../../api/index.ts'
import { DEBEZIUM_VERSION, EventBuilder, type SnapshotMarker } from '../common/events.ts'
import { type Filters, qualifiedName } from '../common/filters.ts'
import { type CapturedTable, fieldsOf, type TableDescription } from '../common/table.ts'
import type { MysqlConfig } from './config.ts'
import type { Coordinates } from './position.ts'
import type { SchemaChange } from './statements.ts'

/** Follows the connector's class, not the server. */
export type Flavor = 'mysql' | 'mariadb'

/** Where and when a change was logged, or a snapshot was taken. */
export interface Origin extends Coordinates {
  readonly micros: bigint
  readonly serverId: bigint
  readonly gtid: string | null
  readonly thread: bigint | null
}

const STRING = schemas.string()
const OPTIONAL_STRING = schemas.string({ optional: true })
const OPTIONAL_STRINGS = schemas.array(STRING, { optional: true })
const OPTIONAL_INT32 = schemas.int32({ optional: true })
const OPTIONAL_BOOLEAN = schemas.boolean({ optional: true })

const SOURCE_FIELDS = fieldsOf({
  table: OPTIONAL_STRING,
  server_id: schemas.int64(),
  gtid: OPTIONAL_STRING,
  file: STRING,
  pos: schemas.int64(),
  row: schemas.int32(),
  thread: schemas.int64({ optional: true }),
  query: OPTIONAL_STRING,
})

const named = (name: string, fields: Record<string, Schema>): Schema =>
  schemas.struct(fieldsOf(fields), { name: `io.debezium.connector.${name}`, version: 1 })

/** No record fills it. It keeps the topic's schema equal to Debezium's, which a registry requires after a switch. */
const TABLE = named('schema.Table', {
  defaultCharsetName: OPTIONAL_STRING,
  primaryKeyColumnNames: OPTIONAL_STRINGS,
  columns: schemas.array(
    named('schema.Column', {
      name: STRING,
      jdbcType: schemas.int32(),
      nativeType: OPTIONAL_INT32,
      typeName: STRING,
      typeExpression: OPTIONAL_STRING,
      charsetName: OPTIONAL_STRING,
      length: OPTIONAL_INT32,
      scale: OPTIONAL_INT32,
      position: schemas.int32(),
      optional: OPTIONAL_BOOLEAN,
      autoIncremented: OPTIONAL_BOOLEAN,
      generated: OPTIONAL_BOOLEAN,
      comment: OPTIONAL_STRING,
      defaultValueExpression: OPTIONAL_STRING,
      enumValues: OPTIONAL_STRINGS,
    }),
  ),
  comment: OPTIONAL_STRING,
})
const TABLE_CHANGE = named('schema.Change', { type: STRING, id: STRING, table: { ...TABLE, optional: true } })

export class MysqlEvents extends EventBuilder {
  readonly #config: MysqlConfig
  readonly #context: TaskContext
  readonly #filters: Filters
  readonly #flavor: Flavor
  readonly #ddlKey: Schema
  readonly #ddlValue: Schema

  constructor(config: MysqlConfig, context: TaskContext, filters: Filters, flavor: Flavor) {
    super(config, context, filters, flavor, SOURCE_FIELDS)
    this.#config = config
    this.#context = context
    this.#filters = filters
    this.#flavor = flavor
    this.#ddlKey = named(`${flavor}.SchemaChangeKey`, { databaseName: STRING })
    this.#ddlValue = named(`${flavor}.SchemaChangeValue`, {
      source: this.sourceSchema,
      ts_ms: schemas.int64(),
      databaseName: OPTIONAL_STRING,
      schemaName: OPTIONAL_STRING,
      ddl: OPTIONAL_STRING,
      tableChanges: schemas.array(TABLE_CHANGE),
    })
  }

  override table<Raw>(description: TableDescription<Raw>): CapturedTable<Raw> {
    const name = qualifiedName(description)
    const omitted = description.columns
      .filter((column) => column.type === null && this.#filters.hasColumn(description, column.name))
      .map((column) => column.name)
    const message = `The events of ${name} omit ${omitted.join(', ')}, whose type is not supported. Convert the column, or add it to column.exclude.list`
    this.#context.setWarning(`the columns of ${name}`, omitted.length > 0 ? message : null)
    return super.table(description)
  }

  /** For rows that a query reads now. */
  queryOrigin({ file, pos }: Coordinates): Origin {
    const micros = BigInt(Math.floor(this.#context.clock.wallMs())) * 1000n
    return { file, pos, micros, serverId: 0n, gtid: null, thread: null }
  }

  /** In the stream, `snapshot` is null, and converters write its default. */
  source(
    origin: Origin,
    table: { readonly namespace: string; readonly name: string | null },
    snapshot: SnapshotMarker | null = null,
    row = 0,
  ): Struct {
    return {
      version: DEBEZIUM_VERSION,
      connector: this.#flavor,
      name: this.#config['topic.prefix'],
      ts_ms: origin.micros / 1000n,
      snapshot,
      db: table.namespace,
      sequence: null,
      ts_us: origin.micros,
      ts_ns: origin.micros * 1000n,
      table: table.name,
      server_id: origin.serverId,
      gtid: origin.gtid,
      file: origin.file,
      pos: BigInt(origin.pos),
      row,
      thread: origin.thread,
      query: null,
    }
  }

  schemaChange(change: SchemaChange, ddl: string, origin: Origin, snapshot: 'true' | null): SourceRecord[] {
    if (!this.#config['include.schema.changes']) return []
    const { type, namespace, name } = change
    const value = {
      source: this.source(origin, change, snapshot),
      ts_ms: BigInt(Math.floor(this.#context.clock.wallMs())),
      databaseName: namespace,
      schemaName: null,
      ddl,
      tableChanges: name === null ? [] : [{ type, id: `"${namespace}"."${name}"`, table: null }],
    }
    return [
      {
        topic: this.#config['topic.prefix'],
        // One partition keeps the statements in order.
        partition: 0,
        key: { databaseName: namespace },
        keySchema: this.#ddlKey,
        value,
        valueSchema: this.#ddlValue,
        headers: this.headers,
      },
    ]
  }
}

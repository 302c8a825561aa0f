/** Compiles a plan to a topology of `sluice/streams`. */

import type { Serializer, Topic } from '../../../client/index.ts'
import { partitionOfKey } from '../../../client/internal.ts'
import { StreamsBuilder } from '../../../streams/dsl/builder.ts'
import type { KStream, KTable } from '../../../streams/dsl/fluent.ts'
import type { Windowed } from '../../../streams/record.ts'
import type { AsOf } from '../../../streams/state/history-store.ts'
import type { Drops } from '../../../streams/tasks/drops.ts'
import type { Topology } from '../../../streams/topology/topology.ts'
import { layoutOf, type Source } from '../catalog/source.ts'
import { checkGroupKey, lacksNulls, withNullKeys } from '../formats/null-keys.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { openReader } from '../formats/serializers.ts'
import { isOrderedAggregate, type Plan, type Step, type StepOf, stepsOf } from '../planner/plan.ts'
import type { Row, SqlValue } from '../types/sql-types.ts'
import { aggregateStream, aggregateTable } from './aggregation.ts'
import { haltUnlessSkipped, hasStoredRows, TimestampError, throwsOnInvalidTimestamps } from './failures.ts'
import { groupOfRow, type Key, keyOfRow, keySerializer, NULL_GROUP, rowOfKey } from './keys.ts'
import {
  baseOf,
  type Environment,
  evaluatorOf,
  explosionBudgetOf,
  flattening,
  type InputRecord,
  inputReader,
  rekeying,
  rowFunction,
  timestampReader,
} from './rows.ts'
import { mayHaveNullGroup, readableTopic, recordValue, writableTopic } from './topics.ts'

export type RowStream = KStream<Key, Row | null>
type RowTable = KTable<Key, Row>

export interface TopologyEnvironment extends Environment {
  readonly schemas: SchemaStore
  /** Receives the timestamp of each record that the query writes. */
  onWrite?(timestampMs: number): void
  /** Receives each record that a push or pull query drops. A persistent query commits its counts instead. */
  readonly onDrop?: (drop: Drops) => void
}

class Compiler {
  readonly builder = new StreamsBuilder()
  readonly #environment: TopologyEnvironment
  /** The step whose store serves pull queries. */
  readonly #queryable: Step | null
  /** Whether a stream may join its tables, in this query or in another. */
  readonly #mayBeJoined: boolean

  constructor(environment: TopologyEnvironment, queryable: Step | null, mayBeJoined: boolean) {
    this.#mayBeJoined = mayBeJoined
    this.#environment = environment
    this.#queryable = queryable
  }

  /** Of a table, its updates. */
  stream(step: Step): RowStream {
    if (step.isTable) return this.table(step).toStream()
    const environment = this.#environment
    switch (step.kind) {
      case 'source':
        return this.#read(step)
      case 'filter':
      case 'project': {
        const input = this.stream(step.input)
        const apply = rowFunction(step, environment)
        if (step.kind === 'filter') return input.filter((_key, row) => row !== null && apply(row) !== null)
        const projected = input.mapValues((row) => row && apply(row))
        // A table function returns no tombstones, so a null is a row that was dropped.
        return explosionBudgetOf(step, environment) === null
          ? projected
          : projected.filter((_key, row): boolean => row !== null)
      }
      case 'flatten': {
        const flatten = flattening(step, environment)
        return this.stream(step.input).flatMapValues<Row | null>((row) => (row === null ? [] : flatten(row)))
      }
      case 'rekey':
        return this.stream(step.input).selectKey(rekeying(step, environment))
      case 'repartition':
        return this.#repartition(step)
      default:
        return this.#joinStream(step as StepOf<'join'>)
    }
  }

  /** `asOf` is for a table that a stream joins. */
  table(step: Step, asOf?: AsOf): RowTable {
    const environment = this.#environment
    switch (step.kind) {
      case 'source':
      case 'repartition':
        return (step.kind === 'source' ? this.#read(step) : this.#repartition(step)).toTable({
          name: step.name,
          asOf,
        }) as RowTable
      case 'filter':
      case 'project': {
        const input = this.table(step.input, asOf)
        const apply = rowFunction(step, environment)
        return step.kind === 'filter'
          ? input.filter((_key, row) => apply(row) !== null)
          : input.mapValues(apply)
      }
      case 'aggregate': {
        const options = { asOf, inTimeOrder: this.#mayBeJoined && isOrderedAggregate(step) }
        return step.input.isTable
          ? aggregateTable(step, this.table(step.input), environment, options)
          : aggregateStream(step, this.stream(step.input), environment, options)
      }
      default:
        return this.#joinTables(step as StepOf<'join' | 'foreign-key-join'>, asOf)
    }
  }

  #read(step: StepOf<'source'>): RowStream {
    const { source } = step
    const { schemas } = this.#environment
    const read = inputReader(step, this.#environment)
    const timestamp = timestampReader(source) ?? undefined
    return this.builder
      .stream<Key, Row | null>(readableTopic(source, schemas), { timestamp })
      .processValues<Row | null>(
        (context) => ({
          process: (record) =>
            context.forward({ key: record.key, value: record.value && read(record, context.source) }),
        }),
        { keepsTime: true },
      )
  }

  #repartition({ name, input, format, keyTypes, window }: StepOf<'repartition'>): RowStream {
    const fields = keyTypes.map((type) => ({ name: 'KEY', type }))
    const key =
      format === null
        ? undefined
        : keySerializer(
            withNullKeys(openReader({ format, fields, subject: name }, this.#environment.schemas), format),
            fields.length,
            null,
            input.isTable ? groupOfRow : keyOfRow,
          )

    const sizeMs = window?.sizeMs ?? null
    // Windows of different sizes join by their start.
    const resize = (old: Key): Key =>
      old && { ...(old as Windowed<SqlValue>), endMs: (old as Windowed<SqlValue>).startMs + (sizeMs ?? 0) }
    return (sizeMs === null ? this.stream(input) : this.stream(input).selectKey(resize)).repartition({
      name,
      key: key as Serializer<NonNullable<Key>>,
    })
  }

  #joinStream(step: StepOf<'join'>): RowStream {
    const { left, right, type, within, name } = step
    const first = this.stream(left)
    const join = joinerOf(step)
    if (within === null) {
      const table = this.table(right, step.asOf) as KTable<NonNullable<Key>, Row>
      return type === 'INNER'
        ? (first.join<Row, Row | null>(table, join) as RowStream)
        : first.leftJoin<Row, Row | null>(table, join)
    }

    const { beforeMs, afterMs } = within
    // Without GRACE PERIOD, an outer join emits an unmatched record at once, as in ksqlDB.
    const options = {
      name,
      beforeMs,
      afterMs,
      graceMs: within.graceMs ?? undefined,
      emitUnmatched: within.graceMs === null ? 'at-once' : 'on-close',
    } as const

    const second = this.stream(right)
    if (type === 'RIGHT')
      return second.leftJoin<Row | null, Row | null>(first, (b, a, key) => join(a, b, key), {
        ...options,
        beforeMs: afterMs,
        afterMs: beforeMs,
      })
    if (type === 'INNER') return first.join<Row | null, Row | null>(second, join, options) as RowStream
    return type === 'LEFT'
      ? first.leftJoin<Row | null, Row | null>(second, join, options)
      : first.outerJoin<Row | null, Row | null>(second, join, options)
  }

  #joinTables(step: StepOf<'join' | 'foreign-key-join'>, asOf: AsOf | undefined): RowTable {
    const { type, name } = step
    const left = this.table(step.left, asOf)
    const right = this.table(step.right, asOf)
    const join = joinerOf(step)
    if (step.kind === 'foreign-key-join') {
      const foreignKey = evaluatorOf(step.foreignKey, step.left, this.#environment)
      return type === 'INNER'
        ? left.joinOnForeignKey(right, foreignKey, join, { name })
        : left.leftJoinOnForeignKey(right, foreignKey, join, { name })
    }

    const options = step === this.#queryable ? { name } : {}
    // NULL equals nothing. Only a full join pairs the two NULL groups, because a table has one row for a key.
    const matched = (row: Row | null, key: Key): Row | null => (isNullGroup(key, step) ? null : row)
    if (type === 'RIGHT') return right.leftJoin(left, (b, a, key) => join(matched(a, key), b, key), options)
    if (type === 'INNER') return left.join(right, (a, b, key) => matched(join(a, b, key), key), options)
    if (type === 'LEFT') return left.leftJoin(right, (a, b, key) => join(a, matched(b, key), key), options)
    return left.outerJoin(right, join, options)
  }
}

function isNullGroup(key: Key, { window }: Step): boolean {
  return (window === null ? key : (key as Windowed<SqlValue>).key) === NULL_GROUP
}

function joinerOf(
  step: StepOf<'join' | 'foreign-key-join'>,
): (left: Row | null, right: Row | null, key: Key) => Row {
  const filled =
    ({ columns }: Step) =>
    (row: Row | null): Row =>
      row?.length === columns.length ? row : columns.map((_, index) => row?.[index] ?? null)
  const fillLeft = filled(step.left)
  const fillRight = filled(step.right)
  return (left, right, key) => [
    ...fillLeft(left),
    ...fillRight(right),
    ...(step.kind === 'join' ? rowOfKey(key, step) : []),
  ]
}

async function writeTo(
  rows: RowStream,
  root: Step,
  sink: Source,
  environment: TopologyEnvironment,
): Promise<void> {
  const choice = sink.isDerived ? 'own' : 'latest'
  const topic = (await writableTopic(sink, environment.schemas, choice)) as Topic<NonNullable<Key>, Row>
  const timestampOf = timestampReader(sink)
  const keyLayout = layoutOf(sink, 'key')
  const hasNullGroups = stepsOf(root).some((step) =>
    step.kind === 'aggregate'
      ? step.hasNullGroups
      : step.kind === 'source' && step.source.isDerived && mayHaveNullGroup(step.source),
  )
  const checksKeys = hasNullGroups && root.isTable && lacksNulls(keyLayout)

  const stamped = rows.processValues<Row | null>(
    (context) => ({
      process(record) {
        if (checksKeys) checkGroupKey(keyLayout, rowOfKey(record.key, root))
        try {
          const timestampMs = timestampOf?.(record as InputRecord) ?? record.timestampMs
          environment.onWrite?.(timestampMs)
          context.forward({ key: record.key, value: recordValue(sink, record.value), timestampMs })
        } catch (error) {
          if (!(error instanceof TimestampError)) throw error
          if (throwsOnInvalidTimestamps(environment)) {
            if (!hasStoredRows(root)) throw error
            haltUnlessSkipped(environment, error.message, [...rowOfKey(record.key, root), record.value])
          }
          environment.report(error.message)
          context.drop('unprocessable', error)
        }
      },
    }),
    { keepsTime: timestampOf === null },
  )

  if (root.window === null) return stamped.to(topic)
  // All windows of a key go to one partition, as in Kafka Streams.
  const { key: inner } = await writableTopic({ ...sink, window: null }, environment.schemas, choice)
  const partitioner = (key: Key, _row: unknown, count: number): number =>
    key === null
      ? 0
      : partitionOfKey(
          inner.serialize(groupOfRow(rowOfKey(key, root)), { topic: sink.topic, field: 'key' }) as Buffer,
          count,
        )
  stamped.to(topic, { partitioner })
}

/** `consume` receives the results of a push query. */
export async function buildTopology(
  { root, sink }: Plan,
  environment: TopologyEnvironment,
  consume?: (rows: RowStream) => void,
): Promise<Topology> {
  const queryable = root.isTable && consume === undefined ? baseOf(root) : null
  const mayBeJoined =
    sink !== null || stepsOf(root).some((step) => step.kind === 'join' && step.asOf !== undefined)
  const compiler = new Compiler(environment, queryable, mayBeJoined)
  const rows = compiler.stream(root)
  consume?.(rows)
  if (sink !== null) await writeTo(rows, root, sink, environment)
  return compiler.builder.build()
}

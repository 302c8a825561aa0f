/** ASSERT VALUES, ASSERT NULL VALUES, ASSERT STREAM and ASSERT TABLE. */
import { requireSource } from '../catalog/catalog.ts'
import { columnsOf, describeKind, type Source, WINDOW_COLUMNS } from '../catalog/source.ts'
import { SqlError } from '../errors.ts'
import { boundsOfKey, rowOfKey } from '../execution/keys.ts'
import { readableTopic } from '../execution/topics.ts'
import { evaluateValues, insertableColumn } from '../planner/insert-values.ts'
import type { CreateSource, StatementOf } from '../syntax/ast.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { type Field, printField, type SqlValue } from '../types/sql-types.ts'
import { equalValues } from '../types/values.ts'
import type { RawRecord, Sandbox } from './sandbox.ts'

export class AssertionFailure extends SqlError {}

function assertableColumn(source: Source, name: string): Field {
  return (
    (source.window && WINDOW_COLUMNS.find((field) => field.name === name)) ?? insertableColumn(source, name)
  )
}

function printValues(source: Source, values: ReadonlyMap<string, SqlValue>, names: Iterable<string>): string {
  const print = (name: string): string =>
    `${name}=${jsonWriter(assertableColumn(source, name).type, 'text')(values.get(name) ?? null)}`
  return [...names].map(print).join(', ')
}

export class Assertions {
  readonly #sandbox: Sandbox
  /** How many records of each topic have been asserted. A deleted topic starts again. */
  readonly #positions = new WeakMap<readonly RawRecord[], number>()

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox
  }

  /** Compares the named columns with the next record of the source's topic. */
  async values({ row, isTombstone }: StatementOf<'assert-values'>): Promise<void> {
    const source = requireSource(this.#sandbox.catalog, row.name)
    const keyNames = columnsOf(source, 'key').map(({ name }) => name)
    const columns = isTombstone && !row.columns?.length ? keyNames : row.columns
    const expected = evaluateValues({ ...row, columns }, source, this.#sandbox.functions, assertableColumn)
    const names = [...expected.keys()]
    const wanted = `expected: ${isTombstone ? 'a tombstone with ' : ''}${printValues(source, expected, names)}`

    const records = this.#sandbox.recordsOf(source.topic)
    const position = this.#positions.get(records) ?? 0
    const record = records[position]
    if (record === undefined)
      throw new AssertionFailure(`There is no row ${position + 1} in ${describeKind(source)}\n${wanted}`)
    this.#positions.set(records, position + 1)

    const actual = await this.#decode(source, record)
    const differing = names.filter(
      (name) => !equalValues(expected.get(name) ?? null, actual.get(name) ?? null),
    )
    // A stream has no deletions, so there a null value is also a row of nulls.
    const isDeletion = record.value === null && (isTombstone || source.kind === 'TABLE')
    if (differing.length === 0 && isDeletion === isTombstone) return

    const problem =
      isDeletion === isTombstone
        ? `differs in ${differing.join(', ')}`
        : `is ${isDeletion ? '' : 'not '}a tombstone`
    const found = isDeletion
      ? `a tombstone with ${printValues(source, actual, isTombstone ? names : keyNames)}`
      : printValues(source, actual, names)
    throw new AssertionFailure(
      `Row ${position + 1} of ${describeKind(source)} ${problem}\n${wanted}\nactual:   ${found}`,
    )
  }

  source({ name, sourceKind, columns, properties }: CreateSource): void {
    const source = requireSource(this.#sandbox.catalog, name)
    const compare = (what: string, expected: string, actual: unknown): void => {
      if (expected !== String(actual))
        throw new AssertionFailure(
          `The ${describeKind(source)} differs in ${what}\nexpected: ${expected}\nactual:   ${actual}`,
        )
    }
    compare('its kind', sourceKind, source.kind)

    const print = (fields: readonly Field[], isKey: (index: number) => boolean | undefined): string =>
      [
        ...fields.filter((_, index) => isKey(index)).map((field) => `${printField(field)} KEY`),
        ...fields.filter((_, index) => !isKey(index)).map(printField),
      ].join(', ')
    if (columns.length > 0)
      compare(
        'its columns',
        print(columns, (index) => columns[index]?.constraint?.endsWith('KEY')),
        print(source.columns, (index) => source.columns[index]?.role === 'key'),
      )

    const actual = this.#propertiesOf(source)
    for (const [property, { text }] of properties) {
      if (!actual.has(property))
        throw new SqlError(`Cannot assert ${property}, only ${[...actual.keys()].join(', ')}`)
      const keepsCase = ['KAFKA_TOPIC', 'TIMESTAMP_FORMAT'].includes(property)
      const normal = (value: unknown): string => (keepsCase ? String(value) : String(value).toUpperCase())
      compare(property, normal(text), normal(actual.get(property)))
    }
  }

  #propertiesOf({ topic, keyFormat, valueFormat, timestamp, window }: Source): Map<string, unknown> {
    return new Map<string, unknown>([
      ['KAFKA_TOPIC', topic],
      ['PARTITIONS', this.#sandbox.topics.get(topic)?.partitions],
      ['KEY_FORMAT', keyFormat.name],
      ['VALUE_FORMAT', valueFormat.name],
      ['FORMAT', [...new Set([keyFormat.name, valueFormat.name])].join(' and ')],
      ['WRAP_SINGLE_VALUE', !valueFormat.isUnwrapped],
      ['TIMESTAMP', timestamp?.column ?? null],
      ['TIMESTAMP_FORMAT', timestamp?.pattern ?? null],
      ['WINDOW_TYPE', window?.kind ?? null],
    ])
  }

  async #decode(source: Source, record: RawRecord): Promise<Map<string, SqlValue>> {
    const { name: topic, ...format } = readableTopic(source, this.#sandbox.schemas)
    const key = record.key && (await format.key.deserialize(record.key, { topic, field: 'key' }))
    const value = record.value && (await format.value.deserialize(record.value, { topic, field: 'value' }))
    const keys = columnsOf(source, 'key')
    const named = (fields: readonly Field[], row: readonly SqlValue[] | null): [string, SqlValue][] =>
      fields.map(({ name }, index) => [name, row?.[index] ?? null])
    return new Map([
      ...named(keys, rowOfKey(key, { keyTypes: keys.map(({ type }) => type), window: source.window })),
      ...named(columnsOf(source, 'value'), value),
      ...(source.window === null ? [] : named(WINDOW_COLUMNS, boundsOfKey(key))),
      ['ROWTIME', BigInt(record.timestampMs)],
    ])
  }
}

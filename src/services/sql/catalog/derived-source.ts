/** The stream or table that AS SELECT creates. What its WITH clause does not set, it takes from the first source of its query. */

import { SqlError } from '../errors.ts'
import { AVRO_NAMESPACE } from '../formats/avro.ts'
import { type Format, type Side, wrappingsOf } from '../formats/format.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { dropsKey, type Selection } from '../planner/select.ts'
import type { CreateAsSelect } from '../syntax/ast.ts'
import { type Field, printField, sameType } from '../types/sql-types.ts'
import { checkSource, timestampOf } from './checks.ts'
import type { Config } from './config.ts'
import { propertyOf } from './config.ts'
import { inferColumns } from './declared-source.ts'
import type { Source, SourceColumn } from './source.ts'
import { formatNamed, SINK_PROPERTIES, WithClause } from './with-clause.ts'

/** `ORDER_TOTALS` gives `OrderTotalsKey`, as in ksqlDB. */
function keySchemaName(source: string): string {
  const name = source
    .toLowerCase()
    .replace(/(?:^|[^a-z\d]+)([a-z\d]?)/g, (_, first: string) => first.toUpperCase())
  return `${AVRO_NAMESPACE}.${name.replace(/^\d/, '_$&')}Key`
}

/** A schema that is given by its id may have more fields at its end, which are then null or have their default. */
async function columnsFor(
  role: Side,
  format: Format,
  selected: readonly Field[],
  topic: string,
  schemas: SchemaStore,
): Promise<SourceColumn[]> {
  const fields =
    format.schemaId === undefined ? selected : ((await inferColumns(role, format, topic, schemas)) ?? [])
  const mismatched = selected.filter(({ name, type }, index) => {
    const field = fields[index]
    return field === undefined || !sameType(field.type, type) || (!format.isUnwrapped && field.name !== name)
  })
  if (mismatched.length === 0) return selected.map(({ name, type }) => ({ name, type, role }))
  throw new SqlError(
    `The ${role} columns ${mismatched.map(printField).join(', ')} do not match schema ${format.schemaId}, which has ${fields.map(printField).join(', ')}`,
  )
}

export async function derivedSource(
  statement: CreateAsSelect,
  text: string,
  selection: Selection,
  config: Config,
  schemas: SchemaStore,
  replaced: Source | undefined,
): Promise<Source> {
  const { name, sourceKind: kind } = statement
  const { step, keys } = selection
  const [first] = selection.sources
  if (step.isTable !== (kind === 'TABLE'))
    throw new SqlError(
      `The result of this query is a ${step.isTable ? 'table. Use CREATE TABLE' : 'stream. Use CREATE STREAM'}.`,
    )

  const clause = new WithClause(statement.properties, SINK_PROPERTIES)
  const topic = clause.text('KAFKA_TOPIC') ?? propertyOf(config, 'ksql.output.topic.name.prefix') + name
  const inheritedKey =
    first.keyFormat.name === 'NONE' && keys.length > 0
      ? formatNamed(propertyOf(config, 'ksql.persistence.default.format.key'))
      : first.keyFormat.name
  // Release 0.1.0 inherited the format even after PARTITION BY NULL.
  const keyName =
    clause.formatName('key') ?? (dropsKey(selection) ? (replaced?.keyFormat.name ?? 'NONE') : inheritedKey)
  const valueName = clause.formatName('value') ?? first.valueFormat.name

  const key = clause.format('key', keyName, first.keyFormat)
  const keyFormat: Format = {
    ...key,
    schemaName: key.schemaName ?? (keyName === 'AVRO' ? keySchemaName(name) : undefined),
    isUnwrapped: keys.length === 1 && wrappingsOf(keyName).unwrapped,
  }
  const valueFormat: Format = {
    ...clause.format('value', valueName, first.valueFormat),
    isUnwrapped: clause.isValueUnwrapped(
      valueName,
      step.columns.length,
      config.get('ksql.persistence.wrap.single.values'),
    ),
  }

  const columns = [
    ...(await columnsFor('key', keyFormat, keys, topic, schemas)),
    ...(await columnsFor('value', valueFormat, step.columns, topic, schemas)),
  ]
  return checkSource({
    name,
    kind,
    topic,
    columns,
    keyFormat,
    valueFormat,
    window: step.window,
    timestamp: timestampOf(clause, columns),
    isReadOnly: false,
    isDerived: true,
    statement: text,
  })
}

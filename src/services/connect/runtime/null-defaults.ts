/** Warns where a stage of a pipeline would write a field's default in place of NULL, which Kafka's plugins do unless told otherwise. */

import { isEnvelope } from '../api/debezium.ts'
import { type ConnectRecord, isStruct, type Schema } from '../api/index.ts'
import type { ConnectorConfig } from '../config/connector-config.ts'

const SWITCH = 'replace.null.with.default'

export type Warn = (subject: string, message: string) => void
/** Receives the schema of each value that its stage handles. */
export type NullCheck = (topic: string, schema: Schema | null | undefined) => void

const rowSchemaOf = (schema: Schema): Schema | undefined =>
  isEnvelope(schema) ? schema.fields.find(({ name }) => name === 'after')?.schema : schema

/** Of an envelope only the row counts, because its `source` block relies on a default. */
function findNullableWithDefault(schema: Schema): string | undefined {
  const row = rowSchemaOf(schema)
  if (row?.type !== 'struct') return undefined
  const isAffected = (own: Schema): boolean =>
    (own.optional === true && own.defaultValue != null) || findNullableWithDefault(own) !== undefined
  return row.fields.find((field) => isAffected(field.schema))?.name
}

/** Undefined if the stage keeps nulls, or if the user has set its switch either way. `prefix` is that of the stage's configs. */
export function nullCheckOf(
  stage: Pick<ConnectorConfig, 'config' | 'properties'>,
  prefix: string,
  warn: Warn,
): NullCheck | undefined {
  if ((stage.config as Record<string, unknown>)[SWITCH] !== true || SWITCH in stage.properties)
    return undefined
  const checked = new WeakSet<Schema>()
  let hasWarned = false
  return (topic, schema) => {
    if (hasWarned || schema?.type !== 'struct' || checked.has(schema)) return
    checked.add(schema)
    const field = findNullableWithDefault(schema)
    if (field === undefined) return
    hasWarned = true
    warn(
      prefix + SWITCH,
      `A NULL becomes its field's default, as in ${field} of ${topic}. Set ${prefix}${SWITCH}=false to keep it, or true to accept that`,
    )
  }
}

/** Whether a transform has built a new row. `ExtractNewRecordState` applies defaults only where it adds `__deleted`. */
export function isRowRebuilt(before: ConnectRecord, { value, valueSchema }: ConnectRecord): boolean {
  if (!isStruct(value) || value === before.value) return false
  const isUnwrapped = isEnvelope(before.valueSchema) && !isEnvelope(valueSchema)
  return !isUnwrapped || '__deleted' in value
}

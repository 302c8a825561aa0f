/** Writes values as JSON, with exact numbers. */
import { javaDouble } from '../../../common/java-number.ts'
import { type Field, isTemporal, type SqlMap, type SqlType, type SqlValue, type Struct } from './sql-types.ts'
import { printCount } from './temporal.ts'
import { printValue } from './text.ts'

export type JsonWriter = (value: SqlValue) => string

/** How a schema spells a field, and the fields inside it. */
export type Spelling = (field: string) => { readonly name: string; readonly inner: Spelling }

const asDeclared: Spelling = (name) => ({ name, inner: asDeclared })

/** Topics have dates and times as numbers, and the API has them as text. */
export function jsonWriter(type: SqlType, times: 'numbers' | 'text', spell = asDeclared): JsonWriter {
  const write = presentWriter(type, times, spell)
  return (value) => (value === null ? 'null' : write(value as never))
}

export function objectWriter(
  fields: readonly Field[],
  times: 'numbers' | 'text',
  spell = asDeclared,
): (values: readonly SqlValue[]) => string {
  const writers = fields.map(({ name, type }, index) => ({
    prefix: `${index === 0 ? '' : ','}${JSON.stringify(spell(name).name)}:`,
    write: jsonWriter(type, times, spell(name).inner),
  }))
  return (values) =>
    `{${writers.reduce((text, { prefix, write }, index) => text + prefix + write(values[index] ?? null), '')}}`
}

function presentWriter(type: SqlType, times: 'numbers' | 'text', spell: Spelling): (value: never) => string {
  switch (type.kind) {
    case 'STRING':
      return JSON.stringify
    case 'DOUBLE':
      return (value: number) => (Number.isFinite(value) ? javaDouble(value) : `"${value}"`)
    case 'BYTES':
      return (value: Buffer) => `"${value.toString('base64')}"`
    case 'ARRAY': {
      // A collected array is written whole at each update, and one call is several times as fast as one per item.
      if (['STRING', 'INTEGER', 'BOOLEAN'].includes(type.item.kind)) return JSON.stringify
      const write = jsonWriter(type.item, times, spell)
      return (items: SqlValue[]) => `[${items.map((item) => write(item)).join()}]`
    }
    case 'MAP': {
      const write = jsonWriter(type.value, times, spell)
      return (map: SqlMap) =>
        `{${[...map].map(([key, value]) => `${JSON.stringify(printValue(key, type.key))}:${write(value)}`).join()}}`
    }
    case 'STRUCT': {
      const write = objectWriter(type.fields, times, spell)
      return (struct: Struct) => write(type.fields.map(({ name }) => struct[name] ?? null))
    }
    default:
      if (!isTemporal(type)) return String
      return times === 'text' ? (value: number) => `"${printValue(value, type)}"` : printCount
  }
}

/** Prints values as Java's `toString` does, which is what the string converter and the file sink write. */
import { javaDouble, javaFloat } from '../../../common/java-number.ts'
import { Decimal, Timestamp } from '../../../serde/values.ts'
import { type Data, getField, type Schema, type Struct } from './schema.ts'

export function floatText(value: number, type: 'float32' | 'float64'): string {
  return type === 'float32' ? javaFloat(value) : javaDouble(value)
}

/** Unlike Java, it prints bytes in Base64 and timestamps in ISO 8601. */
export function toText(schema: Schema | null | undefined, value: Data): string {
  if (typeof value === 'string') return value
  if (typeof value === 'number' && (schema?.type === 'float32' || schema?.type === 'float64'))
    return floatText(value, schema.type)
  if (typeof value !== 'object' || value === null || value instanceof Decimal || value instanceof Timestamp)
    return String(value)
  if (Buffer.isBuffer(value)) return value.toString('base64')
  if (Array.isArray(value))
    return `[${value.map((item) => toText(schema?.type === 'array' ? schema.items : null, item)).join(', ')}]`
  if (schema?.type === 'struct') {
    const fields = schema.fields.flatMap((field) => {
      const item = getField(value as Struct, field.name)
      return item === null ? [] : `${field.name}=${toText(field.schema, item)}`
    })
    return `Struct{${fields.join(',')}}`
  }
  const { keys = null, values = null } = schema?.type === 'map' ? schema : {}
  const entries: [Data, Data][] = value instanceof Map ? [...value] : Object.entries(value)
  return `{${entries.map(([name, item]) => `${toText(keys, name)}=${toText(values, item)}`).join(', ')}}`
}

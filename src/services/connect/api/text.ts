/** Prints values as Java's `toString` does, which is what the string converter and the file sink write. */
import { Decimal, Timestamp } from '../../../serde/values.ts'
import { type Data, getField, type Schema, type Struct } from './schema.ts'

/** The shortest text that reads back as the same 32-bit float. */
function shortestFloat(value: number): number {
  for (let digits = 1; digits < 9; digits++) {
    const candidate = Number(value.toPrecision(digits))
    if (Math.fround(candidate) === Math.fround(value)) return candidate
  }
  return Number(value.toPrecision(9))
}

/** Always with a fraction, and with an exponent outside 0.001 to 10^7. */
export function floatText(value: number, type: 'float32' | 'float64' = 'float64'): string {
  if (!Number.isFinite(value)) return String(value)
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0'
  const number = type === 'float32' ? shortestFloat(value) : value
  const isPlain = Math.abs(number) >= 1e-3 && Math.abs(number) < 1e7
  const [digits = '', exponent] = (isPlain ? String(number) : number.toExponential()).split('e')
  return `${digits.includes('.') ? digits : `${digits}.0`}${isPlain ? '' : `E${Number(exponent)}`}`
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

/** The properties in the WITH clause of a CREATE statement. */

import { excerpt } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import {
  FORMAT_NAMES,
  type Format,
  type FormatName,
  type Side,
  schemaTypeOf,
  wrappingsOf,
} from '../formats/format.ts'
import type { Properties } from '../syntax/ast.ts'
import { Cursor } from '../syntax/cursor.ts'
import type { KeyWindow } from './source.ts'

const FORMAT_PROPERTIES = [
  'FORMAT',
  'DELIMITER',
  'SCHEMA_ID',
  'SCHEMA_FULL_NAME',
  'PROTOBUF_NULLABLE_REPRESENTATION',
]
export const SINK_PROPERTIES: readonly string[] = [
  ...[
    'KAFKA_TOPIC',
    'PARTITIONS',
    'REPLICAS',
    'RETENTION_MS',
    'CLEANUP_POLICY',
    'FORMAT',
    'TIMESTAMP',
    'TIMESTAMP_FORMAT',
  ],
  ...['WRAP_SINGLE_VALUE', 'VALUE_AVRO_SCHEMA_FULL_NAME'],
  ...FORMAT_PROPERTIES.flatMap((name) => [`KEY_${name}`, `VALUE_${name}`]),
]
export const SOURCE_PROPERTIES: readonly string[] = [...SINK_PROPERTIES, 'WINDOW_TYPE', 'WINDOW_SIZE']

export function formatNamed(text: string): FormatName {
  const name = FORMAT_NAMES.find((candidate) => candidate === text.trim().toUpperCase())
  if (name === undefined)
    throw new SqlError(`Unknown format ${excerpt(text)}. The formats are ${FORMAT_NAMES.join(', ')}.`)
  return name
}

export class WithClause {
  readonly #properties: Properties

  constructor(properties: Properties, known: readonly string[]) {
    const unknown = [...properties.keys()].find((name) => !known.includes(name))
    if (unknown !== undefined)
      throw new SqlError(
        `Unknown property ${excerpt(unknown)} in the WITH clause. The properties are ${known.join(', ')}.`,
      )
    this.#properties = properties
  }

  text(name: string): string | undefined {
    const literal = this.#properties.get(name)
    return literal?.type === 'NULL' ? undefined : literal?.text
  }

  integer(name: string, min = 1, max = 2 ** 31 - 1): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (!/^-?\d+$/.test(text) || Number(text) < min || Number(text) > max)
      throw new SqlError(`${name} must be an integer from ${min} to ${max}`)
    return Number(text)
  }

  choice<Choice extends string>(name: string, ...choices: Choice[]): Choice | undefined {
    const text = this.text(name)?.toUpperCase()
    const found = choices.find((choice) => choice === text)
    if (text !== undefined && found === undefined)
      throw new SqlError(`${name} must be ${choices.join(' or ')}`)
    return found
  }

  formatName(side: Side): FormatName | undefined {
    const own = this.text(`${side.toUpperCase()}_FORMAT`)
    const common = this.text('FORMAT')
    if (own !== undefined && common !== undefined)
      throw new SqlError('Set either FORMAT, or KEY_FORMAT and VALUE_FORMAT')
    const text = own ?? common
    return text === undefined ? undefined : formatNamed(text)
  }

  /** What the clause does not set comes from `inherited`, if that has the same format. */
  format(side: Side, name: FormatName, inherited?: Format): Omit<Format, 'isUnwrapped'> {
    const prefix = side.toUpperCase()
    const base = inherited?.name === name ? inherited : undefined
    const only = <T>(property: string, applies: boolean, value: T): T => {
      if (value !== undefined && !applies)
        throw new SqlError(`${property} does not apply to the format ${name}`)
      return value
    }

    const schemaName =
      this.text(`${prefix}_SCHEMA_FULL_NAME`) ??
      (side === 'value' ? this.text('VALUE_AVRO_SCHEMA_FULL_NAME') : undefined)
    if (schemaName !== undefined && !/^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$/.test(schemaName))
      throw new SqlError(`${excerpt(schemaName)} is not the full name of a schema`)

    const nullable = `${prefix}_PROTOBUF_NULLABLE_REPRESENTATION`
    return {
      name,
      delimiter:
        only(`${prefix}_DELIMITER`, name === 'DELIMITED', this.#delimiter(`${prefix}_DELIMITER`)) ??
        base?.delimiter,
      schemaName: only(`${prefix}_SCHEMA_FULL_NAME`, name === 'AVRO' || name === 'PROTOBUF', schemaName),
      schemaId: only(
        `${prefix}_SCHEMA_ID`,
        schemaTypeOf({ name }) !== null,
        this.integer(`${prefix}_SCHEMA_ID`, 0),
      ),
      nullable:
        only(nullable, name.startsWith('PROTOBUF'), this.choice(nullable, 'OPTIONAL', 'WRAPPER')) ??
        base?.nullable,
    }
  }

  /** `preset` is the property ksql.persistence.wrap.single.values. */
  isValueUnwrapped(name: FormatName, columnCount: number, preset: string | undefined): boolean {
    const choice = this.choice('WRAP_SINGLE_VALUE', 'TRUE', 'FALSE')
    const supported = wrappingsOf(name)
    if (choice === undefined)
      return columnCount === 1 && supported.unwrapped && (!supported.wrapped || preset === 'false')
    if (columnCount !== 1) throw new SqlError('WRAP_SINGLE_VALUE applies only if there is one value column')
    if (!supported[choice === 'TRUE' ? 'wrapped' : 'unwrapped'])
      throw new SqlError(`The format ${name} does not support WRAP_SINGLE_VALUE=${choice}`)
    return choice === 'FALSE'
  }

  window(): KeyWindow | null {
    const kind = this.choice('WINDOW_TYPE', 'TUMBLING', 'HOPPING', 'SESSION')
    const size = this.text('WINDOW_SIZE')
    if ((size !== undefined) !== (kind === 'TUMBLING' || kind === 'HOPPING'))
      throw new SqlError(
        'WINDOW_SIZE must be set for the WINDOW_TYPE TUMBLING and HOPPING, and only for those',
      )
    if (size !== undefined && !/^\s*0*[1-9]\d*\s+[a-z]+\s*$/i.test(size))
      throw new SqlError("WINDOW_SIZE must be a duration such as '10 SECONDS'")
    return kind === undefined
      ? null
      : { kind, sizeMs: size === undefined ? null : new Cursor(size).durationMs() }
  }

  #delimiter(property: string): string | undefined {
    const text = this.text(property)
    const delimiter = text === 'TAB' ? '\t' : text === 'SPACE' ? ' ' : text
    if (text !== undefined && (delimiter?.length !== 1 || text.trim() === '' || text === '"'))
      throw new SqlError(`${property} must be one character, TAB or SPACE`)
    return delimiter
  }
}

/** Converts a cell to the readable form of its type. It refuses what a spreadsheet may have meant otherwise. */
import type { CellType } from '../../serde/readable/cell-type.ts'

export type DecimalMark = '.' | ','

export interface NumberStyle {
  /** Set if the user has named it. Only then may digits be grouped. */
  readonly decimalMark: DecimalMark | undefined
  readonly isCommaSeparated: boolean
}

/** How a spreadsheet saves a number of twelve digits or more, of which it keeps six. */
export const ROUNDED_NUMBER = /^-?\d([.,]\d+)?E\+(1[1-9]|[2-9]\d)$/

const NUMBER = /^([+-]?)(?=[.,]?\d)0*(\d*)(?:[.,](\d*))?(e[+-]?\d+)?$/i
const GROUPED = {
  '.': /^[+-]?[1-9]\d{0,2}([,' \u00a0\u202f]\d{3})+(?=\.|$)/,
  ',': /^[+-]?[1-9]\d{0,2}([.' \u00a0\u202f]\d{3})+(?=,|$)/,
}
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/
const BOOLEANS = new Map([
  ['true', 'true'],
  ['1', 'true'],
  ['false', 'false'],
  ['0', 'false'],
])

function withoutGroups(text: string, { decimalMark, isCommaSeparated }: NumberStyle): string {
  if (decimalMark === undefined) {
    // Spreadsheets separate by commas only where the decimal mark is a point.
    if (AMBIGUOUS.test(text) && !(isCommaSeparated && text.includes('.')))
      throw new Error('the number may have a decimal mark or a thousands separator; add --decimal-mark')
    return text
  }

  const plain = text.replace(GROUPED[decimalMark], (digits) => digits.replace(/[^\d+-]/g, ''))
  if (plain.includes(decimalMark === '.' ? ',' : '.'))
    throw new Error(`expected a number with the decimal mark "${decimalMark}"`)
  return plain
}

/** Keeps every digit. The codec checks the range and the scale. */
function numberJson(text: string, kind: CellType['kind'], style: NumberStyle): string {
  if (kind === 'float' && /^(NaN|-?Infinity)$/.test(text)) return `"${text}"`
  if (kind !== 'float' && ROUNDED_NUMBER.test(text))
    throw new Error('a spreadsheet may have rounded this number; format the column to show all digits')

  const [, sign, whole, fraction, exponent = ''] = NUMBER.exec(withoutGroups(text, style)) ?? []
  if (sign === undefined)
    throw new Error('expected a number without a unit or currency; thousands separators need --decimal-mark')
  return `${sign === '-' ? '-' : ''}${whole || '0'}${fraction ? `.${fraction}` : ''}${exponent}`
}

function checkedJson(text: string): string {
  try {
    JSON.parse(text)
    return text
  } catch {
    // The parser's message would quote the cell.
    throw new Error('expected JSON, because the field is a record, an array, a map or a union')
  }
}

/** Returns undefined for a cell without a value, which leaves the field to its default. */
export function cellJson(
  cell: string,
  { kind, isNullable }: CellType,
  style: NumberStyle,
): string | undefined {
  const text = kind === 'string' ? cell : cell.trim()
  if (text === '' && isNullable) return 'null'
  if (text === '' && kind !== 'string') return undefined

  switch (kind) {
    case 'string':
    case 'formatted':
      return JSON.stringify(text)
    case 'json':
      return checkedJson(text)
    case 'boolean': {
      const json = BOOLEANS.get(text.toLowerCase())
      if (json === undefined) throw new Error('expected true, false, 1 or 0')
      return json
    }
    default:
      return numberJson(text, kind, style)
  }
}

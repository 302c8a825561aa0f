/** Functions on text and bytes. As in Java, positions count UTF-16 code units. */

import { createHash } from 'node:crypto'
import { excerpt } from '../../../common/errors.ts'
import { randomUuidBytes } from '../../../runtime/random.ts'
import { EvaluationError } from '../errors.ts'
import { type RowBudget, VALUE_COST } from '../expressions/budget.ts'
import { GENERATED_LENGTH_MAX } from '../limits.ts'
import type { SqlValue } from '../types/sql-types.ts'
import { parseBase64 } from '../types/text.ts'
import {
  type Implementation,
  overload,
  type ScalarFunction,
  type ScalarOverload,
  scalar,
  simple,
  withNulls,
} from './definition.ts'

type Text = string | null

const bytesAsText = (value: SqlValue): SqlValue =>
  value instanceof Buffer ? value.toString('latin1') : value

function textAsBytes(value: SqlValue): SqlValue {
  if (Array.isArray(value)) return value.map(textAsBytes)
  return typeof value === 'string' ? Buffer.from(value, 'latin1') : value
}

/** Adds an overload for BYTES, which runs the same code with one character per byte. */
function textOrBytes(
  name: string,
  signature: string,
  description: string,
  run: Implementation,
  takesNulls = false,
): ScalarFunction {
  const onBytes = (...values: SqlValue[]): SqlValue =>
    textAsBytes(run(...(values.map(bytesAsText) as never[])))
  return scalar(
    name,
    description,
    overload(signature, run, { takesNulls }),
    overload(signature.replaceAll('STRING', 'BYTES'), onBytes, { takesNulls }),
  )
}

function padding(side: 'padStart' | 'padEnd'): Implementation {
  return (text: string, length: number, fill: string) => {
    if (length > GENERATED_LENGTH_MAX)
      throw new EvaluationError(`The length is at most ${GENERATED_LENGTH_MAX}`)
    return length < 0 || fill === '' ? null : text.slice(0, length)[side](length, fill)
  }
}

function substring(text: string, position: number, length = text.length): string {
  const start = position < 0 ? Math.max(0, text.length + position) : Math.max(0, position - 1)
  return text.slice(start, start + Math.max(0, length))
}

function instr(budget: RowBudget, text: Text, sought: Text, position = 1, occurrence = 1): number {
  if (
    text === null ||
    sought === null ||
    position === 0 ||
    occurrence < 1 ||
    Math.abs(position) > text.length
  )
    return 0

  const step = Math.sign(position)
  let remaining = occurrence
  let at = position > 0 ? position - 1 : text.length + position + 1 - sought.length
  for (; at >= 0 && at <= text.length; at += step) {
    if (sought !== '' && text[at] !== sought[0]) continue
    budget.spend(sought.length)
    if (text.startsWith(sought, at) && --remaining === 0) return at + 1
  }
  return 0
}

function checkEncodings(...encodings: (string | undefined)[]): void {
  for (const encoding of encodings) if (encoding !== undefined) fromBytes(Buffer.alloc(0), encoding)
}

const checkEncoding = ({ encoding }: { encoding?: string }): void => checkEncodings(encoding)

function toBytes(text: string, encoding: string): Buffer {
  switch (encoding.toLowerCase()) {
    case 'hex': {
      const [, prefixed, quoted] = /^0x(.*)$|^[xX]'(.*)'$/.exec(text) ?? []
      const digits =
        prefixed === undefined
          ? (quoted ?? text)
          : prefixed.padStart(prefixed.length + (prefixed.length % 2), '0')
      if (digits.length % 2 === 1 || /[^\da-f]/i.test(digits))
        throw new EvaluationError(`${excerpt(text)} is not hexadecimal`)
      return Buffer.from(digits, 'hex')
    }
    case 'ascii':
      return Buffer.from(text.replace(/\P{ASCII}/gu, '?'))
    case 'base64':
      return parseBase64(text)
    case 'utf8':
      return Buffer.from(text)
    default:
      throw new EvaluationError(`The encoding is hex, utf8, ascii or base64, not ${excerpt(encoding)}`)
  }
}

function fromBytes(bytes: Buffer, encoding: string): string {
  const name = encoding.toLowerCase()
  if (name === 'ascii') return bytes.toString('latin1').replace(/\P{ASCII}/gu, '\ufffd')
  if (name === 'hex' || name === 'utf8' || name === 'base64') return bytes.toString(name)
  throw new EvaluationError(`The encoding is hex, utf8, ascii or base64, not ${excerpt(encoding)}`)
}

function isBigEndian(order = 'BIG_ENDIAN'): boolean {
  if (/^(BIG|LITTLE)_ENDIAN$/i.test(order)) return /^B/i.test(order)
  throw new EvaluationError(`The order is BIG_ENDIAN or LITTLE_ENDIAN, not ${excerpt(order)}`)
}

function numberFromBytes(
  name: string,
  type: string,
  size: number,
  read: (bytes: Buffer) => SqlValue,
): ScalarFunction {
  return simple(
    name,
    `(bytes BYTES, order STRING?) ${type}`,
    `Reads ${size} bytes as BIG_ENDIAN, the default, or LITTLE_ENDIAN.`,
    (bytes: Buffer, order?: string) => {
      if (bytes.length !== size) throw new EvaluationError(`${name} needs ${size} bytes`)
      return read(isBigEndian(order) ? bytes : Buffer.from(bytes).reverse())
    },
    ({ order }: { order?: string }) => isBigEndian(order),
  )
}

/** A null mask leaves its class of characters as it is. */
function mask(
  text: string,
  upper: Text = 'X',
  lower: Text = 'x',
  digit: Text = 'n',
  other: Text = '-',
): string {
  return text.replace(/(\p{Lu})|(\p{Ll})|(\p{Nd})|./gsu, (character, ...groups: (string | undefined)[]) => {
    const replacement = groups[0] ? upper : groups[1] ? lower : groups[2] ? digit : other
    return [...(replacement ?? character)][0] ?? character
  })
}

const MASKS = 'upper STRING?, lower STRING?, digit STRING?, other STRING?'

/** Masking takes about as long for a character as other functions take for a value. */
function masking(signature: string, run: (text: Text, ...others: never[]) => Text): ScalarOverload {
  return {
    signature,
    takesNulls: true,
    create:
      ({ budget }) =>
      (text: Text, ...others: never[]) => {
        budget.spend(VALUE_COST * (text?.length ?? 0))
        return run(text, ...others)
      },
  }
}

function partialMask(
  name: string,
  description: string,
  countsFrom: 'left' | 'right',
  masks: 'left' | 'right',
): ScalarFunction {
  const run = (text: Text, count: number | null, ...characters: Text[]): Text => {
    if (count === null || count < 0) throw new EvaluationError(`${name} needs a count that is not negative`)
    if (text === null) return null
    const split = countsFrom === 'left' ? count : Math.max(0, text.length - count)
    const left = text.slice(0, split)
    const right = text.slice(split)
    return masks === 'left' ? mask(left, ...characters) + right : left + mask(right, ...characters)
  }
  return scalar(name, description, masking(`(text STRING, count INT, ${MASKS}) STRING`, run))
}

function splitToMap(text: string, entryDelimiter: string, keyDelimiter: string): SqlValue {
  if (entryDelimiter === '' || keyDelimiter === '') return null
  const entries = text.split(entryDelimiter).map((entry) => entry.split(keyDelimiter))
  return new Map(entries.filter((entry) => entry.length > 1).map(([key = '', value = '']) => [key, value]))
}

function uuidOf(bytes: Buffer): Text {
  return bytes.length === 16
    ? bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    : null
}

export const STRING_FUNCTIONS: readonly ScalarFunction[] = [
  scalar(
    'CHR',
    'The character of a code point, or of escapes such as \\u004b.',
    overload('(code INT) STRING', (code: number) =>
      code < 0 || code > 0x10ffff ? null : String.fromCodePoint(code),
    ),
    overload('(escapes STRING) STRING', (text: string) =>
      /^(\\u[\da-f]{4})+$/i.test(text) ? (JSON.parse(`"${text}"`) as string) : null,
    ),
  ),
  textOrBytes(
    'CONCAT',
    '(first STRING, others STRING...) STRING',
    'Joins the values that are not null.',
    (...parts: Text[]) => parts.join(''),
    true,
  ),
  textOrBytes(
    'CONCAT_WS',
    '(separator STRING, first STRING, others STRING...) STRING',
    'Joins the values that are not null, with a separator.',
    (separator: Text, ...parts: Text[]) =>
      separator === null ? null : parts.filter((part) => part !== null).join(separator),
    true,
  ),
  scalar(
    'ELT',
    'The n-th of the values, counted from 1.',
    withNulls(
      '(n INT, values STRING...) STRING',
      (n: number | null, ...values: Text[]) => values[(n ?? 0) - 1] ?? null,
    ),
  ),
  scalar(
    'FIELD',
    'The position of the text among the values, or 0.',
    withNulls('(text STRING, values STRING...) INT', (text: Text, ...values: Text[]) =>
      text === null ? 0 : values.indexOf(text) + 1,
    ),
  ),
  simple(
    'ENCODE',
    '(text STRING, from STRING, to STRING) STRING',
    'Converts between hex, utf8, ascii and base64.',
    (text: string, from: string, to: string) => fromBytes(toBytes(text, from), to),
    ({ from, to }: { from?: string; to?: string }) => checkEncodings(from, to),
  ),
  simple(
    'FROM_BYTES',
    '(bytes BYTES, encoding STRING) STRING',
    'The bytes as hex, utf8, ascii or base64.',
    (bytes: Buffer, encoding: string) =>
      /^hex$/i.test(encoding) ? fromBytes(bytes, encoding).toUpperCase() : fromBytes(bytes, encoding),
    checkEncoding,
  ),
  simple(
    'TO_BYTES',
    '(text STRING, encoding STRING) BYTES',
    'Reads hex, utf8, ascii or base64.',
    toBytes,
    checkEncoding,
  ),
  numberFromBytes('INT_FROM_BYTES', 'INT', 4, (bytes) => bytes.readInt32BE()),
  numberFromBytes('BIGINT_FROM_BYTES', 'BIGINT', 8, (bytes) => bytes.readBigInt64BE()),
  numberFromBytes('DOUBLE_FROM_BYTES', 'DOUBLE', 8, (bytes) => bytes.readDoubleBE()),
  simple(
    'INITCAP',
    '(text STRING) STRING',
    'Puts the first letter of each word in upper case, and the others in lower case.',
    (text: string) => text.toLowerCase().replace(/(?<!\S)\S/gu, (first) => first.toUpperCase()),
  ),
  scalar(
    'INSTR',
    'The position of an occurrence, or 0. A negative position searches backwards from the end.',
    {
      signature: '(text STRING, sought STRING, position INT?, occurrence INT?) INT',
      takesNulls: true,
      create: ({ budget }) => instr.bind(null, budget),
    },
  ),
  simple('LCASE', '(text STRING) STRING', 'The text in lower case.', (text: string) => text.toLowerCase()),
  simple('UCASE', '(text STRING) STRING', 'The text in upper case.', (text: string) => text.toUpperCase()),
  textOrBytes('LEN', '(text STRING) INT', 'The length.', (text: string) => text.length),
  textOrBytes(
    'LPAD',
    '(text STRING, length INT, padding STRING) STRING',
    'Pads at the start, or truncates, to the length.',
    padding('padStart'),
  ),
  textOrBytes(
    'RPAD',
    '(text STRING, length INT, padding STRING) STRING',
    'Pads at the end, or truncates, to the length.',
    padding('padEnd'),
  ),
  scalar(
    'MASK',
    'Replaces letters, digits and other characters by X, x, n and -, or by the given masks. A null mask keeps them.',
    masking(`(text STRING, ${MASKS}) STRING`, (text: Text, ...masks: Text[]) => text && mask(text, ...masks)),
  ),
  partialMask('MASK_KEEP_LEFT', 'Masks all but the first characters.', 'left', 'right'),
  partialMask('MASK_KEEP_RIGHT', 'Masks all but the last characters.', 'right', 'left'),
  partialMask('MASK_LEFT', 'Masks the first characters.', 'left', 'left'),
  partialMask('MASK_RIGHT', 'Masks the last characters.', 'right', 'right'),
  simple('MD5', '(text STRING) STRING', 'The MD5 hash, in hexadecimal.', (text: string) =>
    createHash('md5').update(text).digest('hex'),
  ),
  scalar('REPLACE', 'Replaces every occurrence.', {
    signature: '(text STRING, old STRING, new STRING) STRING',
    create:
      ({ budget }) =>
      (text: string, old: string, replacement: string) =>
        text.replaceAll(old, () => budget.spendOn(replacement) as string),
  }),
  textOrBytes(
    'SPLIT',
    '(text STRING, delimiter STRING) ARRAY<STRING>',
    'Splits at each delimiter. An empty one splits into characters.',
    (text: string, delimiter: string) => {
      if (text === '') return ['']
      return delimiter === '' ? [...text] : text.split(delimiter)
    },
  ),
  simple(
    'SPLIT_TO_MAP',
    '(text STRING, entry_delimiter STRING, key_delimiter STRING) MAP<STRING, STRING>',
    'Splits into entries, and each into a key and a value.',
    splitToMap,
  ),
  textOrBytes(
    'SUBSTRING',
    '(text STRING, position INT, length INT?) STRING',
    'The part from a position, counted from 1, or from the end if it is negative.',
    substring,
  ),
  simple('TRIM', '(text STRING) STRING', 'Removes white space at both ends.', (text: string) => text.trim()),
  scalar(
    'UUID',
    'A random UUID, or the text of one in 16 bytes.',
    {
      signature: '() STRING',
      create:
        ({ world }) =>
        () =>
          uuidOf(randomUuidBytes(world.random)),
    },
    overload('(bytes BYTES) STRING', uuidOf),
  ),
]

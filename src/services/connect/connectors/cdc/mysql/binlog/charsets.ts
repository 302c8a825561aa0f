/**
 * Decodes text, which the binlog holds in each column's own character set.
 *
 * The tables of the legacy sets differ from TextDecoder's, and between servers. So they are read from the server.
 */

import { isAscii } from 'node:buffer'

/** Returns a copy of the bytes if they are not valid text. The column's type then refuses the value. */
export type TextReader = (bytes: Buffer) => string | Buffer

export interface Charset {
  readonly name: string
  readonly read: TextReader
}

type Query = (sql: string) => Promise<readonly (readonly unknown[])[]>

/** MySQL's latin1 is Windows-1252, which some versions of Node decode as ISO 8859-1. */
const LATIN1_FROM_0X80 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ'
const CODE_POINT_MAX = 0x10ffff

const copy: TextReader = (bytes) => Buffer.from(bytes)

export const BINARY: Charset = { name: 'binary', read: copy }

const readLatin1: TextReader = (bytes) =>
  bytes.toString('latin1').replace(/[\x80-\x9f]/g, (one) => LATIN1_FROM_0X80.charAt(one.charCodeAt(0) - 0x80))

function codePointReader(width: number): TextReader {
  return (bytes) => {
    let text = ''
    for (let at = 0; at < bytes.length; at += width) {
      const point = bytes.readUIntBE(at, width)
      const isSurrogate = point >= 0xd800 && point <= 0xdfff
      if (isSurrogate || point > CODE_POINT_MAX) return copy(bytes)
      text += String.fromCodePoint(point)
    }
    return text
  }
}

const BUILT_IN = new Map<string, TextReader>([
  ['binary', copy],
  ['ascii', (bytes) => (isAscii(bytes) ? bytes.toString() : copy(bytes))],
  ['latin1', readLatin1],
  ['ucs2', codePointReader(2)],
  ['utf16', (bytes) => Buffer.from(bytes).swap16().toString('utf16le')],
  ['utf16le', (bytes) => bytes.toString('utf16le')],
  ['utf32', codePointReader(4)],
])

/** Each form of a character is the range of each of its bytes. A code is those bytes as one big-endian number. */
const SHORT_FORMS = ['00-FF', '81-FE 40-FE']
const LONG_FORMS = new Map([
  ['ujis', '8F-8F A1-FE A1-FE'],
  ['eucjpms', '8F-8F A1-FE A1-FE'],
  ['gb18030', '81-84 30-39 81-FE 30-39'],
])

function selectCodes(form: string): string {
  const bytes = form.split(' ').map((range, index) => {
    const [first, last] = range.split('-').map((hex) => Number.parseInt(hex, 16))
    return `(SELECT n FROM octets WHERE n BETWEEN ${first} AND ${last}) b${index}`
  })
  const code = bytes.reduce((sum, _, index) => `(${sum}) * 256 + b${index}.n`, '0')
  return `SELECT ${code} code FROM ${bytes.join(', ')}`
}

/**
 * Selects each code, and its text if it is exactly one character. As a WHERE clause, that condition selects the wrong codes on MySQL.
 */
function selectCharacters(name: string): string {
  const nibbles = Array.from({ length: 16 }, (_, n) => `SELECT ${n} n`).join(' UNION ')
  const forms = SHORT_FORMS.concat(LONG_FORMS.get(name) ?? [])
  const character = `CHAR(code USING ${name})`
  const isOne = `CHAR_LENGTH(${character}) = 1 AND HEX(${character}) = HEX(CHAR(code))`
  return `WITH nibbles AS (${nibbles}), octets AS (SELECT a.n * 16 + b.n n FROM nibbles a, nibbles b)
    SELECT code, IF(${isOne}, CONVERT(${character} USING utf8mb4), NULL)
    FROM (${forms.map(selectCodes).join(' UNION ALL ')}) codes`
}

/** GB 18030 numbers the million characters above the basic plane in order, from 90308130 on. */
function supplementaryOf(code: number): string | undefined {
  const byte = (index: number): number => (code >>> (24 - 8 * index)) & 0xff
  const index = (((byte(0) - 0x90) * 10 + byte(1) - 0x30) * 126 + byte(2) - 0x81) * 10 + byte(3) - 0x30
  const point = 0x10000 + index
  return byte(0) >= 0x90 && point <= CODE_POINT_MAX ? String.fromCodePoint(point) : undefined
}

/** No character's bytes are the start of another's. */
function tableReader(name: string, characters: ReadonlyMap<number, string>): TextReader {
  const asciiCodes = Array.from({ length: 128 }, (_, code) => code)
  const keepsAscii = asciiCodes.every((code) => characters.get(code) === String.fromCharCode(code))
  return (bytes) => {
    if (keepsAscii && isAscii(bytes)) return bytes.toString()

    let text = ''
    let code = 0
    for (const byte of bytes) {
      code = code * 256 + byte
      const character = characters.get(code) ?? (name === 'gb18030' ? supplementaryOf(code) : undefined)
      if (character !== undefined) {
        text += character
        code = 0
      } else if (code >= 2 ** 24) break
    }
    return code === 0 ? text : copy(bytes)
  }
}

export async function loadCharset(name: string, query: Query): Promise<Charset> {
  if (name.startsWith('utf8')) return { name, read: (bytes) => bytes.toString() }
  const read = BUILT_IN.get(name)
  if (read) return { name, read }

  const rows = await query(selectCharacters(name))
  // In eucjpms, MySQL returns an empty text for the first half of a character.
  const characters = new Map(rows.flatMap(([code, text]) => (text ? [[Number(code), String(text)]] : [])))
  return { name, read: tableReader(name, characters) }
}

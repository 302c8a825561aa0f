/** Decodes text, which the binlog holds in each column's own character set. */

/** Returns a copy of the bytes if they are not text that it can read. The column's type then refuses the value. */
export type TextReader = (bytes: Buffer) => string | Buffer

/** MySQL's latin1 is Windows-1252, which some versions of Node decode as ISO 8859-1. */
const LATIN1_FROM_0X80 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ'

/** TextDecoder's labels. The other character sets that it knows have the same name in MySQL. */
const LABELS = new Map([
  ['ucs2', 'utf-16be'],
  ['utf16', 'utf-16be'],
  ['utf16le', 'utf-16le'],
  ['latin7', 'iso-8859-13'],
  ['koi8r', 'koi8-r'],
  ['koi8u', 'koi8-u'],
  ['tis620', 'tis-620'],
  ['macroman', 'macintosh'],
  ['cp932', 'shift_jis'],
  ['ujis', 'euc-jp'],
  ['euckr', 'euc-kr'],
])

const copy: TextReader = (bytes) => Buffer.from(bytes)

const readLatin1: TextReader = (bytes) =>
  bytes.toString('latin1').replace(/[\x80-\x9f]/g, (one) => LATIN1_FROM_0X80.charAt(one.charCodeAt(0) - 0x80))

export function textReaderOf(charset: string): TextReader {
  if (charset === 'binary') return copy
  if (charset.startsWith('utf8') || charset === 'ascii') return (bytes) => bytes.toString()
  if (charset === 'latin1') return readLatin1

  let decoder: InstanceType<typeof TextDecoder> | undefined
  return (bytes) => {
    try {
      decoder ??= new TextDecoder(LABELS.get(charset) ?? charset, { fatal: true, ignoreBOM: true })
      return decoder.decode(bytes)
    } catch {
      // The character set is unknown, or the bytes are not valid in it.
      return copy(bytes)
    }
  }
}

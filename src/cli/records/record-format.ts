/** The `--format` of `consume`, with the placeholders of kcat and rpk. */
import type { ConsumerRecord } from '../../client/index.ts'
import type { BinaryEncoding } from '../../formats/bytes.ts'
import { printable, unescaped } from './bytes.ts'

export const FORMAT_HELP = `
Placeholders of --format:
  %t topic   %p partition   %o offset   %T timestamp in ms   %% a percent sign
  %k key     %v or %s value   %h headers   %K key size   %V or %S value size
  %k, %v and %h take {hex} or {base64}, as in %v{hex}. Escapes: \\n \\r \\t \\0 \\xNN`

/** Keys and values are the text of their codecs. `stored` is the record as it was fetched. */
type Part = (record: ConsumerRecord, stored: ConsumerRecord) => string

/** Splitting at it leaves the placeholders at the odd indexes. */
const PLACEHOLDER = /(%[kvsh]\{(?:hex|base64)\}|%[a-zA-Z%])/

function partOf(placeholder: string, isTerminal: boolean): Part | null {
  const encoding = placeholder.slice('%v{'.length, -1) as BinaryEncoding | ''
  const show = (bytes: Buffer | null): string => {
    if (bytes === null) return ''
    if (encoding !== '') return bytes.toString(encoding)
    return (isTerminal ? Buffer.from(printable(bytes)) : bytes).toString('latin1')
  }
  const showName = (name: string): string =>
    Buffer.from(isTerminal ? printable(Buffer.from(name)) : name).toString('latin1')
  switch (placeholder[1]) {
    case 't':
      return ({ topic }) => topic
    case 'p':
      return ({ partition }) => String(partition)
    case 'o':
      return ({ offset }) => String(offset)
    case 'T':
      return ({ timestampMs }) => String(timestampMs)
    case 'k':
      return ({ key }) => show(key)
    case 'v':
    case 's':
      return ({ value }) => show(value)
    case 'K':
      return (_, { key }) => String(key?.length ?? -1)
    case 'V':
    case 'S':
      return (_, { value }) => String(value?.length ?? -1)
    case 'h':
      return ({ headers }) => headers.map(({ key, value }) => `${showName(key)}=${show(value)}`).join(',')
    case '%':
      return () => '%'
    default:
      return null
  }
}

/**
 * The result has one character per byte, so that binary data reaches a pipe unchanged. For a terminal, the control
 * characters of records are escaped. An unknown placeholder is printed as it is.
 */
export function compileFormat(
  format: string,
  isTerminal: boolean,
  onUnknown: (placeholder: string) => void,
): Part {
  const parts = format.split(PLACEHOLDER).map((piece, index): Part => {
    const part = index % 2 === 1 ? partOf(piece, isTerminal) : undefined
    if (part === null) onUnknown(piece)
    const literal = unescaped(piece).toString('latin1')
    return part ?? (() => literal)
  })
  return (record, stored) => parts.reduce((text, part) => text + part(record, stored), '')
}

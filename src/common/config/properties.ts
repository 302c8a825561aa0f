/**
 * Reads Java properties files: `key=value`, `key: value` or `key value`, comment lines that start with `#` or `!`,
 * line continuations and `\uXXXX` escapes.
 */

export interface Property {
  readonly key: string
  readonly value: string
  readonly line: number
}

const ESCAPES: Record<string, string> = { t: '\t', n: '\n', r: '\r', f: '\f' }
/** Zero-width and directional marks, which come along when text is copied from a web page. */
const INVISIBLE_AT_EDGES = /^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu
const DOS_END_OF_FILE = '\x1a'

/** Decodes UTF-16, UTF-8 or ISO-8859-1. Throws for anything else. */
export function decodeProperties(bytes: Buffer): string {
  const text = decodeUtf16(bytes) ?? bytes.toString('latin1').replace(/[^\r\n]+/g, preferUtf8)
  if (text.includes('\0'))
    throw new Error('it contains NUL characters (UTF-32, mixed encodings or binary data); save it as UTF-8')
  return text.endsWith(DOS_END_OF_FILE) ? text.slice(0, -1) : text
}

/** Without a byte order mark, the zero byte of the first (ASCII) character gives the byte order. */
function decodeUtf16(bytes: Buffer): string | null {
  const [first, second] = bytes
  const isLittleEndian = (first === 0xff && second === 0xfe) || second === 0
  const isBigEndian = (first === 0xfe && second === 0xff) || first === 0
  if (!isLittleEndian && !isBigEndian) return null
  const text =
    bytes.length % 2 === 0 && (isLittleEndian ? bytes : Buffer.from(bytes).swap16()).toString('utf16le')
  // Appended 8-bit lines decode to CJK characters, so they are detected in the raw bytes.
  if (text === false || /[a-z.]{6} *=/.test(bytes.toString('latin1')))
    throw new Error('it starts as UTF-16 but is truncated or continues in another encoding; save it as UTF-8')
  return text
}

/** Decided per line, so that one Latin-1 comment does not change how a UTF-8 path is read. */
function preferUtf8(latin1Line: string): string {
  const bytes = Buffer.from(latin1Line, 'latin1')
  const utf8Line = bytes.toString('utf8')
  return Buffer.from(utf8Line).equals(bytes) ? utf8Line : latin1Line
}

function resolveEscapes(text: string): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|[\s\S])/g, (_, code: string) =>
    code.length === 5 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code),
  )
}

function trim(text: string | undefined): string {
  return (text ?? '').replace(INVISIBLE_AT_EDGES, '')
}

function endsInContinuation(line: string): boolean {
  const backslashes = /\\*$/.exec(line)?.[0].length ?? 0
  return backslashes % 2 === 1
}

/** Returns the properties in file order, duplicates included. Throws if a line continuation is ambiguous. */
export function parseProperties(text: string): Property[] {
  const properties: Property[] = []
  const lines = text.split(/\r*\n|\r/)
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1
    let logical = trim(lines[index])
    if (logical === '' || logical.startsWith('#') || logical.startsWith('!')) continue
    while (endsInContinuation(logical)) {
      // Java ends the value here, which would silently drop the rest of a list.
      if (!lines[index]?.endsWith('\\'))
        throw new Error(`line ${index + 1} has blanks after its final backslash; remove them`)
      index++
      logical = logical.slice(0, -1) + trim(lines[index])
    }
    const [, key, value] = /^((?:\\[\s\S]|[^\\\s:=])*)\s*(?:[=:]\s*)?([\s\S]*)$/.exec(logical) ?? []
    properties.push({ key: resolveEscapes(trim(key)), value: resolveEscapes(trim(value)).trimEnd(), line })
  }
  return properties
}

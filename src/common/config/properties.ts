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

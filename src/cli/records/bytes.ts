/** Shows bytes as text without losing any, and reads the escapes in delimiters and formats. */
import { utf8Of } from '../../formats/bytes.ts'
import { escapeControls } from '../output.ts'

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', 0: '\0', '\\': '\\' }

/** Safe for a terminal. Binary data shows as ASCII with `\xNN` escapes. */
export function printable(bytes: Buffer): string {
  const text = utf8Of(bytes)
  if (text !== null) return escapeControls(text)
  return bytes
    .toString('latin1')
    .replace(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

/** Resolves `\n`, `\r`, `\t`, `\0`, `\\` and `\xNN`. Any other backslash stands for itself. */
export function unescaped(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(
      /\\(x[\da-fA-F]{2}|[nrt0\\])/g,
      (_, code: string) => ESCAPES[code] ?? String.fromCharCode(Number.parseInt(code.slice(1), 16)),
    )
  return Buffer.from(bytes, 'latin1')
}

/** Tells the encoding and the line ends of a text from its first bytes, for `sluice produce` and the file source. */
import { encodingByMark } from '../common/text-file.ts'

export const BOM_BYTES_MAX = 3
const UTF8_BOM = Buffer.of(0xef, 0xbb, 0xbf)

/** Null for an unknown name. */
export function standardEncodingName(name: string): string | null {
  try {
    return new TextDecoder(name).encoding
  } catch {
    return null
  }
}

/** The length of the byte order mark of `encoding`, or 0 if `head` does not start with it. */
export function bomLength(head: Buffer, encoding: string): number {
  if (encoding === 'utf-8') return head.subarray(0, UTF8_BOM.length).equals(UTF8_BOM) ? UTF8_BOM.length : 0
  return encoding === encodingByMark(head) ? 2 : 0
}

/** LF includes CRLF. Null if the start of a file does not show it yet: a final CR may be the first half of a CRLF. */
export function detectLineEnd(head: string): '\n' | '\r' | null {
  if (head.includes('\n')) return '\n'
  return head.slice(0, -1).includes('\r') ? '\r' : null
}

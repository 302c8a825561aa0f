/** Tells the encoding and the line ends of a text from its first bytes, for `sluice produce` and the file source. */

export const BOM_BYTES_MAX = 4
const UTF8_BOM = Buffer.of(0xef, 0xbb, 0xbf)
const SAMPLE_BYTES = 1_024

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
  return encoding === markedUtf16(head) ? 2 : 0
}

function markedUtf16(head: Buffer): string | null {
  const mark = head.toString('hex', 0, 2)
  return mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : null
}

/** The share of the 16-bit units that are ASCII text, which binary data and UTF-8 rarely have. */
function asciiShare(head: Buffer, encoding: string): number {
  const text = new TextDecoder(encoding).decode(head.subarray(0, SAMPLE_BYTES))
  return text.replace(/[^ -~\t\r\n]/g, '').length / Math.max(1, text.length)
}

/**
 * Returns null for input that needs no decoding. Throws where decoding would be a guess. `adviceFor` ends that message, and gets the
 * likely encoding, or null for one that cannot be read.
 */
export function detectEncoding(
  head: Buffer,
  isFile: boolean,
  adviceFor: (encoding: string | null) => string,
): string | null {
  const mark = head.toString('hex', 0, BOM_BYTES_MAX)
  if (mark === 'fffe0000' || mark === '0000feff')
    throw new Error(`the input looks like UTF-32; ${adviceFor(null)}`)
  const marked = markedUtf16(head)
  // Binary data in a pipe may start with the same two bytes.
  if (marked !== null) return isFile || asciiShare(head, marked) > 0 ? marked : null

  const unmarked = ['utf-16le', 'utf-16be']
    .map((encoding) => ({ encoding, share: asciiShare(head, encoding) }))
    .sort((a, b) => b.share - a.share)[0]
  if (unmarked === undefined || unmarked.share < 0.7 || head.length < 2 * BOM_BYTES_MAX) return null
  throw new Error(`the input looks like UTF-16 without a byte order mark; ${adviceFor(unmarked.encoding)}`)
}

/** LF includes CRLF. Null if the start of a file does not show it yet: a final CR may be the first half of a CRLF. */
export function detectLineEnd(head: string): '\n' | '\r' | null {
  if (head.includes('\n')) return '\n'
  return head.slice(0, -1).includes('\r') ? '\r' : null
}

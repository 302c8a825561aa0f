/** Decodes the files that people write: UTF-8, or UTF-16 with its byte order mark. Any other encoding would be a guess. */

const MARKED_ENCODINGS: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' }

export function encodingByMark(head: Buffer): string {
  return MARKED_ENCODINGS[head.toString('hex', 0, 2)] ?? 'utf-8'
}

function notText(text: string, invalid: RegExp): Error {
  const line = text.slice(0, text.search(invalid)).split(/\r\n|\r|\n/).length
  return new Error(`line ${line} is neither UTF-8 nor UTF-16 with a byte order mark; save the file as UTF-8`)
}

/** Returns the text without byte order marks at its start, and without the Ctrl-Z with which DOS tools end a file. */
export function decodeText(bytes: Buffer): string {
  const encoding = encodingByMark(bytes)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw notText(new TextDecoder(encoding).decode(bytes), /[\0\ufffd]/)
  }

  // UTF-16 without a mark and UTF-32 decode without an error, but have NUL characters.
  if (text.includes('\0')) throw notText(text, /\0/)
  // Lines that a shell has appended to a UTF-16 file would decode to CJK characters, and be lost.
  if (encoding !== 'utf-8' && /[a-z.]{6} *=/.test(bytes.toString('latin1')))
    throw new Error('it starts as UTF-16 but continues in another encoding; save the file as UTF-8')
  return text.slice(0, text.endsWith('\x1a') ? -1 : undefined).replace(/^\ufeff+/, '')
}

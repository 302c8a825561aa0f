/** Reads a file of SQL, whichever editor saved it. */
import { SqlError } from '../errors.ts'

/** SQL starts with ASCII, so without a byte order mark a zero byte shows UTF-16. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xfe && second === 0xff) || first === 0) return 'utf-16be'
  return (first === 0xff && second === 0xfe) || second === 0 ? 'utf-16le' : 'utf-8'
}

/** Any other encoding is refused, because a guess could change the strings in the statements. */
export function decodeSqlFile(bytes: Uint8Array): string {
  try {
    const text = new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
    if (!text.includes('\0')) return text.replace(/\r\n?/g, '\n')
  } catch {
    // The message below says more than the decoder's.
  }
  throw new SqlError('The file is neither UTF-8 nor UTF-16. Save it as UTF-8.')
}

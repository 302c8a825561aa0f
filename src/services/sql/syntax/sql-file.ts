/** Reads a file of SQL, whichever editor saved it. */
import { messageOf } from '../../../common/errors.ts'
import { decodeText } from '../../../common/text-file.ts'
import { SqlError } from '../errors.ts'

export function decodeSqlFile(bytes: Uint8Array): string {
  try {
    return decodeText(Buffer.from(bytes)).replace(/\r\n?/g, '\n')
  } catch (error) {
    throw new SqlError(`Cannot read the file: ${messageOf(error)}.`)
  }
}

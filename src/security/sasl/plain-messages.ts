/** The only message of PLAIN (RFC 4616). */

export interface PlainMessage {
  /** Empty if the client acts as itself. */
  readonly authorizationId: string
  readonly username: string
  readonly password: string
}

const SEPARATOR = '\0'

export function formatPlainMessage(username: string, password: string): Buffer {
  return Buffer.from(['', username, password].join(SEPARATOR))
}

/** Counts to at most four, like Kafka's error message. */
export function plainFieldCount(bytes: Buffer): number {
  return bytes.toString().split(SEPARATOR, 4).length
}

/** Returns null unless there are three fields. */
export function parsePlainMessage(bytes: Buffer): PlainMessage | null {
  const [authorizationId = '', username = '', password, extra] = bytes.toString().split(SEPARATOR, 4)
  return password === undefined || extra !== undefined ? null : { authorizationId, username, password }
}

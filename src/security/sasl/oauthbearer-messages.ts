/** The client's message in OAUTHBEARER (RFC 7628, section 3.1), with Kafka's extensions (KIP-342). */
import type { OAuthBearerToken } from './sasl-options.ts'
import { GS2_HEADER, unescapeSaslName } from './scram-messages.ts'

export interface BearerMessage {
  readonly authorizationId: string | null
  readonly token: string
}

/** Also the whole of a client's reply to an error challenge. */
export const SEPARATOR = '\x01'

/** Tokens that list many groups reach tens of kilobytes. */
const MESSAGE_BYTES_MAX = 128 * 1024

const HEADER = /^n,(?:a=([^,\0]*))?,$/
const PAIR = /^[A-Za-z]+=[\x20-\x7e\t\r\n]*$/
const AUTH = /^auth=Bearer +([\w.~+/-]+=*)$/i

/** Returns null if the token or an extension contains characters that the message cannot carry. */
export function formatBearerMessage({ value, extensions = {} }: OAuthBearerToken): Buffer | null {
  const auth = `auth=Bearer ${value}`
  const pairs = Object.entries(extensions).map(([key, text]) => `${key}=${text}`)
  if (!AUTH.test(auth) || !pairs.every((pair) => PAIR.test(pair)) || 'auth' in extensions) return null
  return Buffer.from([GS2_HEADER, auth, ...pairs, '', ''].join(SEPARATOR))
}

/** Returns null for a malformed message. Extensions are ignored, as by Kafka's built-in validators. */
export function parseBearerMessage(bytes: Buffer): BearerMessage | null {
  if (bytes.length > MESSAGE_BYTES_MAX) return null
  const text = bytes.toString()
  if (!text.endsWith(SEPARATOR.repeat(2))) return null
  const [first = '', ...pairs] = text.slice(0, -2).split(SEPARATOR)
  const header = HEADER.exec(first)
  if (header === null || !pairs.every((pair) => PAIR.test(pair))) return null
  const [auth = '', ...repeated] = pairs.filter((pair) => pair.startsWith('auth='))
  const token = AUTH.exec(auth)?.[1]
  const authorizationId = unescapeSaslName(header[1] ?? '')
  if (token === undefined || repeated.length > 0 || authorizationId === null) return null
  return { authorizationId: authorizationId || null, token }
}

/** Parses SCRAM's four messages (RFC 5802, section 7). Each parser returns null for a malformed message. */

export interface ClientFirst {
  readonly gs2Header: string
  readonly authorizationId: string | null
  readonly username: string
  readonly nonce: string
  /** Kafka uses `tokenauth=true` for delegation tokens. */
  readonly extensions: readonly string[]
  /** The part of the message that the proof covers. */
  readonly bare: string
}

export interface ServerFirst {
  readonly nonce: string
  readonly salt: Buffer
  readonly iterations: number
}

export interface ClientFinal {
  readonly channelBinding: string
  readonly nonce: string
  readonly proof: Buffer
  /** The part of the message that the proof covers. */
  readonly withoutProof: string
}

/** The header of a client that uses neither channel binding nor an authorization id. */
export const GS2_HEADER = 'n,,'

/** Keeps the time and memory of an unauthenticated exchange small. */
const MESSAGE_BYTES_MAX = 8192

const NONCE = '[\\x21-\\x2b\\x2d-\\x7e]+'
const BASE64 = '[A-Za-z0-9+/]+={0,2}'
const EXTENSIONS = '(?:,[A-Za-z]+=[^,\\0]*)*'
const CLIENT_FIRST = new RegExp(`^([ny],(?:a=([^,\\0]*))?,)(n=([^,\\0]+),r=(${NONCE})(${EXTENSIONS}))$`)
const SERVER_FIRST = new RegExp(`^r=(${NONCE}),s=(${BASE64}),i=(\\d{1,9})${EXTENSIONS}$`)
const CLIENT_FINAL = new RegExp(`^(c=(${BASE64}),r=(${NONCE})${EXTENSIONS}),p=(${BASE64})$`)
const SERVER_FINAL = new RegExp(`^v=(${BASE64})${EXTENSIONS}$`)

function match(pattern: RegExp, token: Buffer): RegExpExecArray | null {
  return token.length > MESSAGE_BYTES_MAX ? null : pattern.exec(token.toString())
}

export function escapeSaslName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C')
}

/** Returns null if an equals sign starts no escape. */
export function unescapeSaslName(text: string): string | null {
  if (/=(?!2C|3D)/.test(text)) return null
  return text.replaceAll('=2C', ',').replaceAll('=3D', '=')
}

export function parseClientFirst(token: Buffer): ClientFirst | null {
  const found = match(CLIENT_FIRST, token)
  if (found === null) return null
  const [, gs2Header = '', escapedId = '', bare = '', escapedName = '', nonce = '', extensions = ''] = found
  const username = unescapeSaslName(escapedName)
  const authorizationId = unescapeSaslName(escapedId)
  if (username === null || authorizationId === null) return null
  return {
    gs2Header,
    authorizationId: authorizationId || null,
    username,
    nonce,
    extensions: extensions.split(',').slice(1),
    bare,
  }
}

export function parseServerFirst(token: Buffer): ServerFirst | null {
  const found = match(SERVER_FIRST, token)
  if (found === null) return null
  const [, nonce = '', salt = '', iterations = ''] = found
  return { nonce, salt: Buffer.from(salt, 'base64'), iterations: Number(iterations) }
}

export function parseClientFinal(token: Buffer): ClientFinal | null {
  const found = match(CLIENT_FINAL, token)
  if (found === null) return null
  const [, withoutProof = '', channelBinding = '', nonce = '', proof = ''] = found
  return {
    channelBinding: Buffer.from(channelBinding, 'base64').toString(),
    nonce,
    proof: Buffer.from(proof, 'base64'),
    withoutProof,
  }
}

/** Returns the server's signature. */
export function parseServerFinal(token: Buffer): Buffer | null {
  const signature = match(SERVER_FINAL, token)?.[1]
  return signature === undefined ? null : Buffer.from(signature, 'base64')
}

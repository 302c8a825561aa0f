/** The client's side of SCRAM (RFC 5802). */
import { SCRAM_ITERATIONS_MIN, type ScramMechanism } from '../../protocol/scram-mechanisms.ts'
import type { Random } from '../../runtime/random.ts'
import { SaslError } from './sasl-error.ts'
import type { PasswordOptions } from './sasl-options.ts'
import { clientProof, deriveKeys, hmac, randomNonce, saltPassword, secretsEqual } from './scram-keys.ts'
import {
  escapeSaslName,
  GS2_HEADER,
  parseServerFinal,
  parseServerFirst,
  type ServerFirst,
} from './scram-messages.ts'

/** Sends one token and resolves with the server's. */
export type Exchange = (token: Buffer) => Promise<Buffer>

/** Well above what Kafka stores. Without a bound, a server could occupy a thread of the client for hours. */
const ITERATIONS_MAX = 1_000_000

/** The latest salted password of each credential. All brokers send the same salt, so one entry serves them all. */
const saltedPasswords = new WeakMap<PasswordOptions, { inputs: string; value: Promise<Buffer> }>()

export async function authenticateScram(
  exchange: Exchange,
  mechanism: ScramMechanism,
  options: PasswordOptions,
  random: Random,
): Promise<void> {
  const clientNonce = randomNonce(random)
  const bare = `n=${escapeSaslName(options.username)},r=${clientNonce}${options.tokenAuth ? ',tokenauth=true' : ''}`
  const challenge = await exchange(Buffer.from(GS2_HEADER + bare))
  const challengeText = challenge.toString()
  const serverFirst = parseServerFirst(challenge)
  if (serverFirst === null || !serverFirst.nonce.startsWith(clientNonce))
    throw new SaslError('the broker sent an invalid SCRAM challenge')
  const { iterations, nonce } = serverFirst
  if (iterations < SCRAM_ITERATIONS_MIN || iterations > ITERATIONS_MAX)
    throw new SaslError(
      `the broker requested ${iterations} SCRAM iterations; expected ${SCRAM_ITERATIONS_MIN} to ${ITERATIONS_MAX}`,
    )
  const saltedPassword = await cachedSaltedPassword(mechanism, options, serverFirst)
  const withoutProof = `c=${Buffer.from(GS2_HEADER).toString('base64')},r=${nonce}`
  const authMessage = `${bare},${challengeText},${withoutProof}`
  const proof = clientProof(mechanism, saltedPassword, authMessage).toString('base64')
  const signature = parseServerFinal(await exchange(Buffer.from(`${withoutProof},p=${proof}`)))
  const expected = hmac(mechanism, deriveKeys(mechanism, saltedPassword).serverKey, authMessage)
  if (signature === null || !secretsEqual(signature, expected))
    throw new SaslError("the broker's SCRAM signature is invalid: it does not have this user's credential")
}

function cachedSaltedPassword(
  mechanism: ScramMechanism,
  options: PasswordOptions,
  { salt, iterations }: ServerFirst,
): Promise<Buffer> {
  const inputs = [mechanism.name, iterations, salt.toString('base64'), options.password].join(',')
  const cached = saltedPasswords.get(options)
  if (cached?.inputs === inputs) return cached.value
  const value = saltPassword(mechanism, options.password, salt, iterations)
  saltedPasswords.set(options, { inputs, value })
  return value
}

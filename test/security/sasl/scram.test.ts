import { expect, test } from 'vitest'
import { scramSha256 } from '../../../src/protocol/scram-mechanisms.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { authenticateScram } from '../../../src/security/sasl/scram-client.ts'
import {
  clientProof,
  deriveKeys,
  hmac,
  isValidProof,
  saltPassword,
} from '../../../src/security/sasl/scram-keys.ts'

test('computes the example of RFC 7677', async () => {
  const nonce = 'rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
  const salt = 'W22ZaJ0SNY7soEsUEjb6gQ=='
  const message = `n=user,r=rOprNGfwEbeRWgbNEkqO,r=${nonce},s=${salt},i=4096,c=biws,r=${nonce}`
  const salted = await saltPassword(scramSha256, 'pencil', Buffer.from(salt, 'base64'), 4096)
  const { storedKey, serverKey } = deriveKeys(scramSha256, salted)
  const proof = clientProof(scramSha256, salted, message)
  expect(proof.toString('base64')).toBe('dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=')
  expect(hmac(scramSha256, serverKey, message).toString('base64')).toBe(
    '6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
  )
  expect(isValidProof(scramSha256, storedKey, message, proof)).toBe(true)
  expect(isValidProof(scramSha256, storedKey, `${message}x`, proof)).toBe(false)
})

test.each([
  ['r=other,s=AAAA,i=4096', 'invalid SCRAM challenge'],
  ['r=NONCEx,s=AAAA,i=1', 'requested 1 SCRAM iterations'],
  ['r=NONCEx,s=AAAA,i=999999999', 'requested 999999999 SCRAM iterations'],
  ['r=NONCEx,s=AAAA,i=4096', 'signature is invalid'],
])('the client distrusts a broker that sends %s', async (challenge, message) => {
  const exchange = async (token: Buffer): Promise<Buffer> => {
    const nonce = /^n,,.*r=(.*)/.exec(token.toString())?.[1]
    return Buffer.from(nonce === undefined ? 'v=AAAA' : challenge.replace('NONCE', nonce))
  }
  const options = { mechanism: 'scram-sha-256', username: 'a', password: 'b' } as const
  await expect(authenticateScram(exchange, scramSha256, options, nodeRandom)).rejects.toThrow(message)
})

/** An OAuth identity provider on loopback, with a JWKS and a token endpoint. */
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { type CryptoKey, exportJWK, generateKeyPair, type JWK, SignJWT } from 'jose'

export const ISSUER = 'https://issuer.test'
export const AUDIENCE = 'kafka'
export const CLIENT_SECRET = 'client-secret'

export interface SigningKey {
  readonly privateKey: CryptoKey
  readonly jwk: JWK & { alg: string; kid: string }
}

export async function signingKey(kid: string, alg = 'ES256'): Promise<SigningKey> {
  const { privateKey, publicKey } = await generateKeyPair(alg)
  return { privateKey, jwk: { ...(await exportJWK(publicKey)), kid, alg, use: 'sig' } }
}

export function claimsOf(overrides: Record<string, unknown> = {}): Record<string, unknown> {
  const iat = Math.floor(Date.now() / 1_000)
  return { sub: 'alice', iss: ISSUER, aud: AUDIENCE, iat, exp: iat + 600, ...overrides }
}

export function sign(
  { privateKey, jwk }: SigningKey,
  overrides: Record<string, unknown> = {},
): Promise<string> {
  return new SignJWT(claimsOf(overrides)).setProtectedHeader({ alg: jwk.alg, kid: jwk.kid }).sign(privateKey)
}

export class IdentityProvider {
  /** The published keys. The first signs new tokens. */
  keys: [SigningKey, ...SigningKey[]]
  isDown = false
  audience = AUDIENCE
  readonly requests = { keys: 0, token: 0 }
  readonly #server = createServer(async (request, response) => {
    const [status, body] = await this.#respond(request)
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  })

  private constructor(key: SigningKey) {
    this.keys = [key]
  }

  static async start(): Promise<IdentityProvider> {
    const provider = new IdentityProvider(await signingKey('first'))
    await new Promise<void>((resolve) => provider.#server.listen(0, '127.0.0.1', resolve))
    return provider
  }

  get tokenUrl(): string {
    return `${this.#origin}/token`
  }

  get brokerConfigs(): Record<string, string> {
    return {
      'sasl.oauthbearer.jwks.endpoint.url': `${this.#origin}/keys`,
      'sasl.oauthbearer.expected.issuer': ISSUER,
      'sasl.oauthbearer.expected.audience': `other,${AUDIENCE}`,
    }
  }

  token(overrides: Record<string, unknown> = {}): Promise<string> {
    return sign(this.keys[0], { aud: this.audience, ...overrides })
  }

  close(): void {
    this.#server.close().closeAllConnections()
  }

  get #origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** The client id becomes the subject. */
  async #respond(request: IncomingMessage): Promise<[number, object]> {
    this.requests[request.url === '/keys' ? 'keys' : 'token']++
    if (this.isDown) return [503, {}]
    if (request.url === '/keys') return [200, { keys: this.keys.map(({ jwk }) => jwk) }]
    const form = new URLSearchParams(await text(request))
    const [sub, secret] = atob(request.headers.authorization?.split(' ')[1] ?? '').split(':')
    if (form.get('grant_type') !== 'client_credentials' || secret !== CLIENT_SECRET)
      return [401, { error: 'invalid_client' }]
    return [
      200,
      { access_token: await this.token({ sub, scope: form.get('scope') ?? 'all' }), expires_in: 600 },
    ]
  }
}

import { X509Certificate } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { nodeTls } from '../../../src/runtime/node/tls/tls.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { clientTlsOptions } from '../../../src/security/tls/client-options.ts'
import { describeCertificate } from '../../../src/security/tls/key-stores.ts'
import { golden } from './golden.ts'

const nowMs = Date.now()
const authority = createAuthority({ name: 'authority', nowMs })
const issued = issueCertificate(authority, {
  name: 'node',
  nowMs,
  hosts: ['a.test', '10.0.0.1', 'fe80::1:2'],
})

const files = new Map<string, Buffer>([
  ...Object.entries(golden.stores).map(([name, base64]) => [name, Buffer.from(base64, 'base64')] as const),
  ['mismatch.pem', Buffer.from(authority.key + issued.certificate)],
  ['two-keys.pem', Buffer.from(authority.key + issued.key + issued.certificate)],
  ['only-key.pem', Buffer.from(issued.key)],
  ['cut.pem', Buffer.from((issued.key + issued.certificate + authority.certificate).slice(0, -50))],
  ['cut.p12', Buffer.from(golden.stores['key-ec-keytool.p12'] ?? '', 'base64').subarray(0, 500)],
  ['cut.jks', Buffer.from(golden.stores['key-ec-keytool.jks'] ?? '', 'base64').subarray(0, 500)],
  ['empty', Buffer.alloc(0)],
  ['text', Buffer.from('hello')],
])

function load(properties: Record<string, string>) {
  return clientTlsOptions(new Map(Object.entries(properties)), (path) => files.get(path) ?? null)
}

/** The name of a recorded store shows its passwords. */
function keyStore(name: string): Record<string, string> {
  return {
    'ssl.keystore.location': name,
    ...(!/\.pem$|-open\./.test(name) && { 'ssl.keystore.password': 'store-secret' }),
    ...(name.includes('umlaut') && { 'ssl.keystore.password': 'größe' }),
    ...(name.includes('locked') && { 'ssl.key.password': 'key-secret' }),
  }
}

const namesOf = (prefix: string): string[] =>
  Object.keys(golden.stores).filter((name) => name.startsWith(prefix))
const ca = files.get('trust.pem')?.toString() ?? ''

describe('stores', () => {
  it.each(namesOf('key'))('%s yields a key and a chain that leads to the root', async (name) => {
    const { cert = '', key = '' } = await load(keyStore(name))
    expect(describeCertificate(cert).subject).toBe('CN=node')
    await nodeTls.verify({ cert, key, clientAuth: 'none' }, { ca })
  })

  it.each(namesOf('trust'))('%s yields the root', async (name) => {
    expect(
      (await load({ 'ssl.truststore.location': name, 'ssl.truststore.password': 'store-secret' })).ca,
    ).toBe(ca)
  })

  it.each(['key-ec-keytool.jks', 'key-ec-keytool.p12'])(
    '%s as a trust store does not trust the issuers of its key',
    async (name) => {
      const { ca = '' } = await load({
        'ssl.truststore.location': name,
        'ssl.truststore.password': 'store-secret',
      })
      expect([describeCertificate(ca).subject, ca.match(/BEGIN/g)?.length]).toEqual(['CN=node', 1])
    },
  )

  it('opens a JKS trust store without its password, as Java does', async () => {
    expect((await load({ 'ssl.truststore.location': 'trust-keytool.jks' })).ca).toBe(ca)
  })

  it('accepts PEM on one line', async () => {
    const options = await load({
      'ssl.keystore.key': issued.key.replaceAll('\n', ' '),
      'ssl.keystore.certificate.chain': issued.certificate.replaceAll('\n', ''),
    })
    expect(options).toMatchObject({ key: issued.key, cert: issued.certificate })
  })

  it.each<[string, string, Record<string, string>?]>([
    ['missing', 'there is no such file'],
    ['empty', 'it is empty'],
    ['text', 'it is not a PEM, PKCS12 or JKS store'],
    ['trust.pem', 'it holds no private key'],
    ['trust-keytool.jks', 'it holds no private key'],
    ['only-key.pem', 'it holds no certificate'],
    ['two-keys.pem', 'it holds 2 private keys instead of one'],
    ['mismatch.pem', 'its private key does not match'],
    ['cut.pem', 'a PEM block is incomplete'],
    ['cut.p12', 'it is not a valid PKCS12 store'],
    ['cut.jks', 'it is not a valid JKS store'],
    ['key-ec-keytool.p12', 'the password is wrong', { 'ssl.keystore.password': 'wrong-secret' }],
    ['key-ec-keytool.jks', 'the password is wrong', { 'ssl.keystore.password': 'wrong-secret' }],
    ['key-ec-locked.jks', 'its private key cannot be read', { 'ssl.key.password': '' }],
    ['key-ec-locked.pem', 'its private key cannot be read', { 'ssl.key.password': 'wrong-secret' }],
  ])('%s is refused: %s', async (name, problem, more) => {
    const error = await load({ ...keyStore(name), ...more }).catch(String)
    expect(error).toContain(`ssl.keystore.location: cannot use ${name}: ${problem}`)
    expect(error).not.toContain('secret')
  })
})

describe('an issued certificate', () => {
  it('names its hosts, is signed by the authority, and cannot sign others', () => {
    const certificate = new X509Certificate(issued.certificate)
    expect(certificate.subjectAltName).toBe('DNS:a.test, IP Address:10.0.0.1, IP Address:FE80:0:0:0:0:0:1:2')
    expect(certificate.verify(new X509Certificate(authority.certificate).publicKey)).toBe(true)
    expect(certificate.ca).toBe(false)
  })

  it('can outlive 2049', () => {
    const { certificate } = issueCertificate(authority, {
      name: 'a',
      nowMs: Date.UTC(2049, 11, 31),
      validDays: 2,
    })
    expect(describeCertificate(certificate).notAfterMs).toBe(Date.UTC(2050, 0, 2))
  })

  it.each([
    ['::1', '0:0:0:0:0:0:0:1'],
    ['::', '0:0:0:0:0:0:0:0'],
    ['2001:DB8::', '2001:DB8:0:0:0:0:0:0'],
    ['::ffff:10.0.0.1', '0:0:0:0:0:FFFF:A00:1'],
    ['010.0.0.001', '10.0.0.1'],
  ])('names the address %s', (host, shown) => {
    const { certificate } = issueCertificate(authority, { name: 'a', nowMs, hosts: [host] })
    expect(new X509Certificate(certificate).subjectAltName).toBe(`IP Address:${shown}`)
  })

  it('cannot identify a server if it has no hosts', async () => {
    const { certificate: cert, key } = issueCertificate(authority, { name: 'localhost', nowMs })
    await expect(
      nodeTls.verify({ cert, key, clientAuth: 'none' }, { ca: authority.certificate }),
    ).rejects.toThrow('purpose')
  })

  it.each(['', 'a b', '300.1.1.1', 'a:9092', ':::'])('is refused for the host "%s"', (host) => {
    expect(() => issueCertificate(authority, { name: 'a', nowMs, hosts: [host] })).toThrow(
      'neither a host name',
    )
  })
})

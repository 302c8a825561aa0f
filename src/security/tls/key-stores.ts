/** Loads a key store and a trust store. Errors name the config and the file, and never contain a secret. */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { messageOf } from '../../common/errors.ts'
import { distinguishedName } from './distinguished-name.ts'
import { decodeStore, type StoreContent } from './store-formats.ts'
import type { StoreSource, TlsSettings } from './tls-settings.ts'

/** Returns null if the file does not exist, and throws if it cannot be read. */
export type ReadFile = (path: string) => Buffer | null

export interface CertificateFacts {
  /** The distinguished name. */
  readonly subject: string
  readonly issuer: string
  /** The subject alternative names, such as `DNS:localhost` and `IP Address:127.0.0.1`. */
  readonly alternativeNames: readonly string[]
  readonly serialNumber: string
  readonly notBeforeMs: number
  readonly notAfterMs: number
}

/** A private key and its certificate chain, as unencrypted PEM. */
export interface Identity {
  readonly key: string
  readonly cert: string
  /** The key's own certificate comes first. */
  readonly chain: readonly [CertificateFacts, ...CertificateFacts[]]
}

export interface Trust {
  /** PEM. */
  readonly ca: string
  readonly certificates: readonly CertificateFacts[]
}

/** Null if no key store is configured. */
export async function loadIdentity(settings: TlsSettings, readFile: ReadFile): Promise<Identity | null> {
  const { keyStore, keyPassword } = settings
  if (keyStore === null) return null
  return await withStore('ssl.keystore', keyStore, readFile, ({ keys, chain }) => {
    const [readKey] = keys
    if (readKey === undefined) throw new Error('it holds no private key')
    if (keys.length > 1) throw new Error(`it holds ${keys.length} private keys instead of one`)
    if (chain.length === 0) throw new Error('it holds no certificate')
    const key = decryptKey(readKey, keyPassword ?? ('file' in keyStore ? keyStore.password : null) ?? '')
    const [own, ...issuers] = chainOf(key, chain.map(parseCertificate))
    return {
      key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
      cert: [own, ...issuers].join(''),
      chain: [factsOf(own), ...issuers.map(factsOf)],
    }
  })
}

/** Null if no trust store is configured. */
export async function loadTrust({ trustStore }: TlsSettings, readFile: ReadFile): Promise<Trust | null> {
  if (trustStore === null) return null
  return await withStore('ssl.truststore', trustStore, readFile, ({ trusted }) => {
    if (trusted.length === 0) throw new Error('it holds no certificate')
    return { ca: trusted.join(''), certificates: trusted.map(parseCertificate).map(factsOf) }
  })
}

export function describeCertificate(pem: string): CertificateFacts {
  return factsOf(parseCertificate(pem))
}

async function withStore<T>(
  config: string,
  source: StoreSource,
  readFile: ReadFile,
  use: (content: StoreContent) => T,
): Promise<T> {
  try {
    if ('text' in source) return use(await decodeStore(Buffer.from(source.text), null))
    const bytes = readFile(source.file)
    if (bytes === null) throw new Error('there is no such file')
    return use(await decodeStore(bytes, source.password))
  } catch (error) {
    const what =
      'text' in source
        ? `${config}: cannot use the PEM text`
        : `${config}.location: cannot use ${source.file}`
    throw new Error(`${what}: ${messageOf(error)}`)
  }
}

function decryptKey(readKey: (password: string) => string, password: string): KeyObject {
  try {
    return createPrivateKey({ key: readKey(password), passphrase: password })
  } catch {
    throw new Error('its private key cannot be read; if it is encrypted, check ssl.key.password')
  }
}

function parseCertificate(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem)
  } catch {
    throw new Error('a certificate is malformed')
  }
}

/** A store may list certificates in any order, and may hold some that are not part of the key's chain. */
function chainOf(
  key: KeyObject,
  certificates: readonly X509Certificate[],
): [X509Certificate, ...X509Certificate[]] {
  const own = certificates.find((certificate) => certificate.checkPrivateKey(key))
  if (own === undefined) throw new Error('its private key does not match any of its certificates')
  const chain: [X509Certificate, ...X509Certificate[]] = [own]
  for (const member of chain)
    chain.push(...certificates.filter((other) => !chain.includes(other) && member.checkIssued(other)))
  return chain
}

function factsOf(certificate: X509Certificate): CertificateFacts {
  return {
    subject: distinguishedName(certificate.raw),
    issuer: distinguishedName(certificate.raw, 'issuer'),
    // Node.js escapes a comma inside a name.
    alternativeNames: certificate.subjectAltName?.split(', ') ?? [],
    serialNumber: certificate.serialNumber,
    notBeforeMs: Date.parse(certificate.validFrom),
    notAfterMs: Date.parse(certificate.validTo),
  }
}

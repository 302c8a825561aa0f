/** Translates `ssl.enabled.protocols` and `ssl.cipher.suites` from Java's names to OpenSSL's. */
import type { TlsProtocolOptions, TlsVersion } from '../../runtime/tls.ts'

const VERSIONS: readonly TlsVersion[] = ['TLSv1.2', 'TLSv1.3']
/** Older files list these. Current Java versions ignore them too. */
const OBSOLETE_VERSIONS: readonly string[] = ['TLSv1', 'TLSv1.1', 'SSLv3', 'SSLv2Hello']

const TLS13_SUITE = /^TLS_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256)$/
/** The groups are the key exchange, the cipher and the hash. */
const TLS12_SUITE =
  /^TLS_(ECDHE_ECDSA|ECDHE_RSA|RSA)_WITH_(AES_(?:128|256)_(?:GCM|CBC)|CHACHA20_POLY1305)_(SHA|SHA256|SHA384)$/
/** Suites that Java knows, but that are not offered: they are obsolete, or need Diffie-Hellman parameters. */
const UNAVAILABLE_SUITE = /^(TLS|SSL)_(DHE?_|ECDH_|EMPTY_RENEGOTIATION)|_WITH_(3DES|DES|RC4|NULL)_/

/** An empty list selects the defaults. Throws a message that names the config. */
export function protocolOptions(protocols: readonly string[], suites: readonly string[]): TlsProtocolOptions {
  const unknown = protocols.find((name) => ![...VERSIONS, ...OBSOLETE_VERSIONS].includes(name))
  const enabled = VERSIONS.filter((version) => protocols.length === 0 || protocols.includes(version))
  if (unknown !== undefined || enabled.length === 0)
    throw new Error(
      `ssl.enabled.protocols: ${unknown ?? protocols.join(',')} is not supported; use TLSv1.2, TLSv1.3 or both`,
    )
  const ciphers = suites.filter((suite) => !UNAVAILABLE_SUITE.test(suite)).map(opensslName)
  // OpenSSL would fall back to its default suites for a version that has none in the list.
  const usable = enabled.filter(
    (version) =>
      suites.length === 0 || ciphers.some((cipher) => TLS13_SUITE.test(cipher) === (version === 'TLSv1.3')),
  )
  const [minVersion] = usable
  if (minVersion === undefined)
    throw new Error(
      `ssl.cipher.suites: none of the suites is available with ${enabled.join(' or ')}; add an ECDHE or a TLS 1.3 suite`,
    )
  const maxVersion = usable.at(-1) ?? minVersion
  return { minVersion, maxVersion, ...(ciphers.length > 0 && { ciphers: ciphers.join(':') }) }
}

function opensslName(suite: string): string {
  if (TLS13_SUITE.test(suite)) return suite
  const [, exchange, cipher, hash] = TLS12_SUITE.exec(suite) ?? []
  if (cipher === undefined)
    throw new Error(
      `ssl.cipher.suites: ${suite} is unknown; use Java's names, such as TLS_AES_256_GCM_SHA384 or TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384`,
    )
  const parts = [
    exchange === 'RSA' ? [] : exchange,
    cipher.replace('AES_', 'AES').replace('_CBC', ''),
    cipher.startsWith('CHACHA') ? [] : hash,
  ]
  return parts.flat().join('-').replaceAll('_', '-')
}

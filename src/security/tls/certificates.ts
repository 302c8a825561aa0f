/** A small certificate authority: X.509 v3 certificates (RFC 5280) with P-256 keys. */
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto'
import type { Extension, GeneralName, Name } from '@peculiar/asn1-x509'
import { requirePackage } from '../../common/packages.ts'
import { toPem } from './pem.ts'

/** These two stay at version 2: version 3 is an ES module, which jest cannot load without flags. */
const loadAsn1 = (): typeof import('@peculiar/asn1-schema') => requirePackage('@peculiar/asn1-schema')
const loadX509 = (): typeof import('@peculiar/asn1-x509') => requirePackage('@peculiar/asn1-x509')

/** Both are PEM. The key is unencrypted PKCS #8. */
export interface KeyPair {
  readonly certificate: string
  readonly key: string
}

export interface AuthorityOptions {
  /** The common name. The subject is `CN=name`. */
  readonly name: string
  /** The time of issue. The certificate is valid from an hour earlier, for clocks that are behind. */
  readonly nowMs: number
  /** Defaults to ten years for an authority, and to one year otherwise. */
  readonly validDays?: number
}

export interface CertificateOptions extends AuthorityOptions {
  /** DNS names and IP addresses. Without any, the certificate can only identify a client. */
  readonly hosts?: readonly string[]
}

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const NAME_CHARACTERS_MAX = 64

const COMMON_NAME = '2.5.4.3'
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'

interface Issuer {
  readonly name: Name
  readonly privateKey: KeyObject
}

export function createAuthority(options: AuthorityOptions): KeyPair {
  const x509 = loadX509()
  const usage = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign
  return createCertificate({ validDays: 3_650, ...options }, null, [
    extension(x509.id_ce_basicConstraints, true, new x509.BasicConstraints({ cA: true })),
    extension(x509.id_ce_keyUsage, true, new x509.KeyUsage(usage)),
  ])
}

/** `authority` comes from `createAuthority`. */
export function issueCertificate(authority: KeyPair, options: CertificateOptions): KeyPair {
  const x509 = loadX509()
  const certificate = new X509Certificate(authority.certificate)
  const privateKey = createPrivateKey(authority.key)
  if (privateKey.asymmetricKeyType !== 'ec' || !certificate.checkPrivateKey(privateKey))
    throw new Error("the authority's key is not the EC key of its certificate")
  const { subject } = loadAsn1().AsnConvert.parse(certificate.raw, x509.Certificate).tbsCertificate

  const hosts = (options.hosts ?? []).map(generalName)
  const purposes = hosts.length > 0 ? [x509.id_kp_serverAuth, x509.id_kp_clientAuth] : [x509.id_kp_clientAuth]
  const keyIdentifier = new x509.KeyIdentifier(keyId(certificate.publicKey))
  const extensions = [
    extension(x509.id_ce_basicConstraints, true, new x509.BasicConstraints()),
    extension(x509.id_ce_keyUsage, true, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature)),
    extension(x509.id_ce_extKeyUsage, false, new x509.ExtendedKeyUsage(purposes)),
    extension(x509.id_ce_authorityKeyIdentifier, false, new x509.AuthorityKeyIdentifier({ keyIdentifier })),
  ]
  if (hosts.length > 0)
    extensions.push(extension(x509.id_ce_subjectAltName, false, new x509.SubjectAlternativeName(hosts)))
  return createCertificate(options, { name: subject, privateKey }, extensions)
}

/** Self-signed without `issuer`. */
function createCertificate(
  { name, nowMs, validDays = 365 }: AuthorityOptions,
  issuer: Issuer | null,
  extensions: readonly Extension[],
): KeyPair {
  if (name === '' || name.length > NAME_CHARACTERS_MAX)
    throw new RangeError(`the name in a certificate must have 1 to ${NAME_CHARACTERS_MAX} characters`)
  const x509 = loadX509()
  const { AsnConvert } = loadAsn1()
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })

  const value = new x509.AttributeValue({ utf8String: name })
  const commonName = new x509.AttributeTypeAndValue({ type: COMMON_NAME, value })
  const subject = new x509.Name([new x509.RelativeDistinguishedName([commonName])])
  const algorithm = new x509.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 })
  const id = keyId(publicKey)
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // Every certificate has a new key, so its id is a unique serial number. The first byte keeps it positive.
    serialNumber: Uint8Array.of(1, ...id.subarray(0, 16)).buffer,
    signature: algorithm,
    issuer: issuer?.name ?? subject,
    validity: new x509.Validity({
      notBefore: wholeSeconds(nowMs - HOUR_MS),
      notAfter: wholeSeconds(nowMs + validDays * DAY_MS),
    }),
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(spki(publicKey), x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions([
      ...extensions,
      extension(x509.id_ce_subjectKeyIdentifier, false, new x509.SubjectKeyIdentifier(id)),
    ]),
  })

  const signature = sign(
    'sha256',
    Buffer.from(AsnConvert.serialize(tbsCertificate)),
    issuer?.privateKey ?? privateKey,
  )
  const signatureValue = Uint8Array.from(signature).buffer
  const certificate = new x509.Certificate({ tbsCertificate, signatureAlgorithm: algorithm, signatureValue })
  return {
    certificate: toPem('CERTIFICATE', Buffer.from(AsnConvert.serialize(certificate))),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

function extension(extnID: string, critical: boolean, value: object): Extension {
  const { AsnConvert, OctetString } = loadAsn1()
  return new (loadX509().Extension)({
    extnID,
    critical,
    extnValue: new OctetString(AsnConvert.serialize(value)),
  })
}

function spki(publicKey: KeyObject): Buffer {
  return publicKey.export({ type: 'spki', format: 'der' })
}

function keyId(publicKey: KeyObject): Uint8Array {
  return Uint8Array.from(createHash('sha256').update(spki(publicKey)).digest().subarray(0, 20))
}

/** RFC 5280 forbids fractions of a second. */
function wholeSeconds(epochMs: number): Date {
  return new Date(Math.floor(epochMs / 1_000) * 1_000)
}

function generalName(host: string): GeneralName {
  const { GeneralName } = loadX509()
  const address = canonicalAddress(host)
  if (address !== null) return new GeneralName({ iPAddress: address })
  if (host.length > 253 || !/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host) || /^[\d.]+$/.test(host))
    throw new RangeError(`${JSON.stringify(host)} is neither a host name nor an IP address`)
  return new GeneralName({ dNSName: host })
}

/** Null unless `host` is an IP address. The library takes neither leading zeros nor an IPv6 address that ends in dots. */
function canonicalAddress(host: string): string | null {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(host)) {
    const bytes = host.split('.').map(Number)
    return bytes.every((byte) => byte <= 255) ? bytes.join('.') : null
  }
  const url = `tcp://[${host}]`
  return /^[\da-f:.]+$/i.test(host) && URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : null
}

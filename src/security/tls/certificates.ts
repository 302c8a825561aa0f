/** A small certificate authority: X.509 v3 certificates (RFC 5280) with P-256 keys. */
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto'
import { encode, encodeObjectId, tag } from './der.ts'
import { nameOf } from './distinguished-name.ts'
import { toPem } from './pem.ts'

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

const id = {
  commonName: '2.5.4.3',
  subjectKeyId: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
  ecdsaWithSha256: '1.2.840.10045.4.3.2',
} as const

const TRUE = encode(tag.boolean, Buffer.from([0xff]))
/** Key usage bits, after the count of unused bits. */
const DIGITAL_SIGNATURE = encode(tag.bitString, Buffer.from([7, 0x80]))
const CERTIFICATE_AND_CRL_SIGNING = encode(tag.bitString, Buffer.from([1, 0x06]))

interface Issuer {
  readonly name: Buffer
  readonly publicKey: KeyObject
  readonly privateKey: KeyObject
}

export function createAuthority(options: AuthorityOptions): KeyPair {
  return createCertificate({ validDays: 3_650, ...options }, null, [
    extension(id.basicConstraints, true, sequence(TRUE)),
    extension(id.keyUsage, true, CERTIFICATE_AND_CRL_SIGNING),
  ])
}

/** `authority` comes from `createAuthority`. */
export function issueCertificate(authority: KeyPair, options: CertificateOptions): KeyPair {
  const { hosts = [] } = options
  const certificate = new X509Certificate(authority.certificate)
  const privateKey = createPrivateKey(authority.key)
  if (privateKey.asymmetricKeyType !== 'ec' || !certificate.checkPrivateKey(privateKey))
    throw new Error("the authority's key is not the EC key of its certificate")
  const issuer = {
    name: nameOf(certificate.raw, 'subject').encoded,
    publicKey: certificate.publicKey,
    privateKey,
  }
  const purposes = hosts.length > 0 ? [id.serverAuth, id.clientAuth] : [id.clientAuth]
  return createCertificate(options, issuer, [
    extension(id.basicConstraints, true, sequence()),
    extension(id.keyUsage, true, DIGITAL_SIGNATURE),
    extension(id.extendedKeyUsage, false, sequence(...purposes.map(encodeObjectId))),
    extension(id.authorityKeyId, false, sequence(encode(tag.implicit, keyId(issuer.publicKey)))),
    ...(hosts.length > 0 ? [extension(id.subjectAltName, false, sequence(...hosts.map(generalName)))] : []),
  ])
}

/** Self-signed without `issuer`. */
function createCertificate(
  { name, nowMs, validDays = 365 }: AuthorityOptions,
  issuer: Issuer | null,
  extensions: readonly Buffer[],
): KeyPair {
  if (name === '' || name.length > NAME_CHARACTERS_MAX)
    throw new RangeError(`the name in a certificate must have 1 to ${NAME_CHARACTERS_MAX} characters`)
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const commonName = sequence(encodeObjectId(id.commonName), encode(tag.utf8String, Buffer.from(name)))
  const subject = sequence(encode(tag.set, commonName))
  const algorithm = sequence(encodeObjectId(id.ecdsaWithSha256))
  const subjectKeyId = extension(id.subjectKeyId, false, encode(tag.octetString, keyId(publicKey)))
  const body = sequence(
    encode(tag.explicit, encode(tag.integer, Buffer.from([2]))),
    // Every certificate has a new key, so its id is a unique serial number. The first byte keeps it positive.
    encode(tag.integer, Buffer.from([1]), keyId(publicKey).subarray(0, 16)),
    algorithm,
    issuer?.name ?? subject,
    sequence(time(nowMs - HOUR_MS), time(nowMs + validDays * DAY_MS)),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
    encode(tag.explicit + 3, sequence(...extensions, subjectKeyId)),
  )
  const signature = sign('sha256', body, issuer?.privateKey ?? privateKey)
  const certificate = sequence(body, algorithm, encode(tag.bitString, Buffer.from([0]), signature))
  return {
    certificate: toPem('CERTIFICATE', certificate),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return encode(tag.sequence, ...parts)
}

function extension(objectId: string, isCritical: boolean, value: Buffer): Buffer {
  return sequence(encodeObjectId(objectId), ...(isCritical ? [TRUE] : []), encode(tag.octetString, value))
}

function keyId(publicKey: KeyObject): Buffer {
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return createHash('sha256').update(der).digest().subarray(0, 20)
}

/** RFC 5280 requires a two-digit year until 2049. */
function time(epochMs: number): Buffer {
  const digits = new Date(epochMs).toISOString().replace(/[-:T]|\.\d+/g, '')
  return digits < '2050'
    ? encode(tag.utcTime, Buffer.from(digits.slice(2)))
    : encode(tag.generalizedTime, Buffer.from(digits))
}

function generalName(host: string): Buffer {
  const address = addressBytes(host)
  if (address !== null) return encode(tag.implicit + 7, address)
  if (host.length > 253 || !/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host) || /^[\d.]+$/.test(host))
    throw new RangeError(`${JSON.stringify(host)} is neither a host name nor an IP address`)
  return encode(tag.implicit + 2, Buffer.from(host))
}

/** Null unless `host` is an IP address. */
function addressBytes(host: string): Buffer | null {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(host)) {
    const bytes = host.split('.').map(Number)
    return bytes.every((byte) => byte <= 255) ? Buffer.from(bytes) : null
  }
  const url = `tcp://[${host}]`
  if (!/^[\da-f:.]+$/i.test(host) || !URL.canParse(url)) return null
  const [head = '', tail = ''] = new URL(url).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => half.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')))
  return Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex')
}

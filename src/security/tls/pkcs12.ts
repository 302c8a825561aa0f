/**
 * Reads a PKCS12 store (RFC 7292).
 *
 * node-forge parses the BER and supplies RC2. Its own reader derives keys in JavaScript, which blocks the event loop
 * for a third of a second per store: too long for a broker that reloads one under load.
 */
import { createDecipheriv, createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import type { asn1, default as nodeForge } from 'node-forge'
import { decodeObjectId } from './der.ts'
import { toPem } from './pem.ts'

export interface Pkcs12Content {
  /** PEM, usually encrypted. */
  readonly keys: readonly string[]
  /** `isEntry` is false for a certificate that only completes the chain of a key. */
  readonly certificates: readonly { readonly pem: string; readonly isEntry: boolean }[]
}

/** Passed in, because the CommonJS bundle would load a static import at startup. */
type Forge = typeof nodeForge
type Value = asn1.Asn1 | undefined

const ITERATIONS_MAX = 1_000_000

const id = {
  data: '1.2.840.113549.1.7.1',
  pbes2: '1.2.840.113549.1.5.13',
  pbeTripleDes: '1.2.840.113549.1.12.1.3',
  pbeRc2With40Bits: '1.2.840.113549.1.12.1.6',
  keyBag: '1.2.840.113549.1.12.10.1.1',
  encryptedKeyBag: '1.2.840.113549.1.12.10.1.2',
  certificateBag: '1.2.840.113549.1.12.10.1.3',
  localKeyId: '1.2.840.113549.1.9.21',
  trustedByJava: '2.16.840.1.113894.746875.1.1',
} as const

/** By the id of the hash, and by that of its HMAC. */
const HASHES: Readonly<Record<string, string>> = {
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512',
}

const AES_KEY_BITS: Readonly<Record<string, number>> = {
  '2.16.840.1.101.3.4.1.2': 128,
  '2.16.840.1.101.3.4.1.22': 192,
  '2.16.840.1.101.3.4.1.42': 256,
}

const purpose = { key: 1, iv: 2, mac: 3 } as const

export function readPkcs12(forge: Forge, file: Buffer, password: string): Pkcs12Content {
  const [, safe, mac] = itemsOf(parse(forge, file))
  const content = bytesOf(itemsOf(safe)[1])
  if (mac !== undefined) verifyMac(mac, content, password)
  const keys: string[] = []
  const certificates: Pkcs12Content['certificates'][number][] = []
  for (const bag of itemsOf(parse(forge, content)).flatMap((part) => bagsOf(forge, part, password))) {
    const [type, wrapper, attributes] = itemsOf(bag)
    const [value] = itemsOf(wrapper)
    if (idOf(type) === id.keyBag) keys.push(toPem('PRIVATE KEY', derOf(forge, value)))
    if (idOf(type) === id.encryptedKeyBag) keys.push(toPem('ENCRYPTED PRIVATE KEY', derOf(forge, value)))
    if (idOf(type) !== id.certificateBag) continue
    const names = attributes === undefined ? [] : itemsOf(attributes).map((one) => idOf(itemsOf(one)[0]))
    certificates.push({
      pem: toPem('CERTIFICATE', bytesOf(itemsOf(value)[1])),
      isEntry: names.includes(id.localKeyId) || names.includes(id.trustedByJava),
    })
  }
  return { keys, certificates }
}

function verifyMac(mac: Value, content: Buffer, password: string): void {
  const [digestInfo, salt, iterations] = itemsOf(mac)
  const [algorithm, digest] = itemsOf(digestInfo)
  const hash = lookUp(HASHES, itemsOf(algorithm)[0])
  const key = deriveKey(hash, password, bytesOf(salt), iterationsOf(iterations), purpose.mac, 1)
  if (!createHmac(hash, key).update(content).digest().equals(bytesOf(digest)))
    throw new Error('the password is wrong')
}

function bagsOf(forge: Forge, part: Value, password: string): asn1.Asn1[] {
  const [type, wrapper] = itemsOf(part)
  if (idOf(type) === id.data) return itemsOf(parse(forge, bytesOf(wrapper)))
  const [, algorithm, encrypted] = itemsOf(itemsOf(itemsOf(wrapper)[0])[1])
  return itemsOf(parse(forge, decrypt(forge, algorithm, bytesOf(encrypted), password)))
}

function decrypt(forge: Forge, algorithm: Value, encrypted: Buffer, password: string): Buffer {
  const [scheme, parameters] = itemsOf(algorithm)
  const decipher = (cipher: string, key: Buffer, iv: Buffer): Buffer => {
    const stream = createDecipheriv(cipher, key, iv)
    return Buffer.concat([stream.update(encrypted), stream.final()])
  }

  if (idOf(scheme) === id.pbes2) {
    const [derivation, encryption] = itemsOf(parameters)
    const [salt, iterations, ...optional] = itemsOf(itemsOf(derivation)[1])
    const hmac = optional.find(({ constructed }) => constructed)
    const hash = hmac === undefined ? 'sha1' : lookUp(HASHES, itemsOf(hmac)[0])
    const [cipher, iv] = itemsOf(encryption)
    const bits = lookUp(AES_KEY_BITS, cipher)
    const key = pbkdf2Sync(password, bytesOf(salt), iterationsOf(iterations), bits / 8, hash)
    return decipher(`aes-${bits}-cbc`, key, bytesOf(iv))
  }

  const [salt, iterations] = itemsOf(parameters)
  const derive = (use: number, sizeBytes: number): Buffer =>
    deriveKey('sha1', password, bytesOf(salt), iterationsOf(iterations), use, sizeBytes).subarray(
      0,
      sizeBytes,
    )
  if (idOf(scheme) === id.pbeTripleDes)
    return decipher('des-ede3-cbc', derive(purpose.key, 24), derive(purpose.iv, 8))

  if (idOf(scheme) !== id.pbeRc2With40Bits) throw new Error(`the algorithm ${idOf(scheme)} is not supported`)
  // The default of Java 8 and OpenSSL 1.1, which the OpenSSL of Node.js has dropped.
  const rc2 = forge.rc2.createDecryptionCipher(derive(purpose.key, 5).toString('binary'), 40)
  rc2.start(derive(purpose.iv, 8).toString('binary'))
  rc2.update(forge.util.createBuffer(encrypted.toString('binary')))
  rc2.finish()
  return Buffer.from(rc2.output.getBytes(), 'binary')
}

/** RFC 7292, appendix B.2. Returns whole digests, at least `sizeBytes` long. */
function deriveKey(
  hash: string,
  password: string,
  salt: Buffer,
  iterations: number,
  use: number,
  sizeBytes: number,
): Buffer {
  const blockBytes = hash === 'sha384' || hash === 'sha512' ? 128 : 64
  const repeated = (bytes: Buffer): Buffer =>
    Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes)
  const input = Buffer.concat([repeated(salt), repeated(Buffer.from(`${password}\0`, 'utf16le').swap16())])
  let key = Buffer.alloc(0)
  while (key.length < sizeBytes) {
    let digest = Buffer.concat([Buffer.alloc(blockBytes, use), input])
    for (let round = 0; round < iterations; round++) digest = createHash(hash).update(digest).digest()
    key = Buffer.concat([key, digest])
    // Adds the digest plus one to each block of the input, as big-endian integers.
    const addend = repeated(digest)
    for (let index = input.length - 1, carry = 0; index >= 0; index--) {
      if ((index + 1) % blockBytes === 0) carry = 1
      const sum = input.readUInt8(index) + addend.readUInt8(index % blockBytes) + carry
      input[index] = sum & 0xff
      carry = sum >> 8
    }
  }
  return key
}

function parse(forge: Forge, bytes: Buffer): asn1.Asn1 {
  return forge.asn1.fromDer(bytes.toString('binary'))
}

function required(value: Value): asn1.Asn1 {
  if (value === undefined) throw new Error('a field is missing')
  return value
}

function itemsOf(value: Value): asn1.Asn1[] {
  const items = required(value).value
  if (typeof items === 'string') throw new Error('a field has the wrong type')
  return items
}

/** Looks through an explicit tag, and joins the pieces into which BER may split a string. */
function bytesOf(value: Value): Buffer {
  const content = required(value).value
  return typeof content === 'string' ? Buffer.from(content, 'binary') : Buffer.concat(content.map(bytesOf))
}

function derOf(forge: Forge, value: Value): Buffer {
  return Buffer.from(forge.asn1.toDer(required(value)).getBytes(), 'binary')
}

function idOf(value: Value): string {
  return decodeObjectId(bytesOf(value))
}

function iterationsOf(value: Value): number {
  const count = value === undefined ? 1 : Number.parseInt(bytesOf(value).toString('hex'), 16)
  if (!(count >= 1 && count <= ITERATIONS_MAX))
    throw new Error(`its iteration count is not from 1 to ${ITERATIONS_MAX}`)
  return count
}

function lookUp<T>(table: Readonly<Record<string, T>>, algorithm: Value): T {
  const found = table[idOf(algorithm)]
  if (found === undefined) throw new Error(`the algorithm ${idOf(algorithm)} is not supported`)
  return found
}

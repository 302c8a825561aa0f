/**
 * Decodes PEM, JKS and PKCS12 stores. The content decides the format, because Java also opens a PKCS12 file as
 * type JKS and the reverse. The libraries for the binary formats are loaded on first use.
 */
import { messageOf } from '../../common/errors.ts'
import { pemBlocks, toPem } from './pem.ts'
import { readPkcs12 } from './pkcs12.ts'

/** Everything is PEM. */
export interface StoreContent {
  /** Each returns a private key. It may still be encrypted with that password. */
  readonly keys: readonly ((password: string) => string)[]
  /** The certificates that may belong to a key's chain. */
  readonly chain: readonly string[]
  /** The certificates that count if the store is used as a trust store. */
  readonly trusted: readonly string[]
}

const JKS_MAGIC = 'feedfeed'
const DER_SEQUENCE = 0x30

export async function decodeStore(bytes: Buffer, password: string | null): Promise<StoreContent> {
  if (bytes.toString('hex', 0, 4) === JKS_MAGIC) return await decodeJks(bytes, password)
  if (bytes.includes('-----BEGIN ')) return decodePem(bytes.toString('utf8'))
  if (bytes[0] === DER_SEQUENCE) return await decodePkcs12(bytes, password)
  throw new Error(bytes.length === 0 ? 'it is empty' : 'it is not a PEM, PKCS12 or JKS store')
}

function decodePem(text: string): StoreContent {
  const certificates = pemBlocks(text, /^CERTIFICATE$/)
  const keys = pemBlocks(text, /PRIVATE KEY$/).map((key) => () => key)
  return { keys, chain: certificates, trusted: certificates }
}

/** Without a password the store's checksum is not verified, as in Java. */
async function decodeJks(bytes: Buffer, password: string | null): Promise<StoreContent> {
  const { default: jks } = await import('jks-js')
  const entries = orFail('JKS', () => jks.parseJks(bytes, password ?? ''))
  const keyEntries = entries.filter((entry) => 'chain' in entry)
  const pemOf = ({ value }: { readonly value: Buffer }): string => toPem('CERTIFICATE', value)
  return {
    keys: keyEntries.map((entry) => (keyPassword) => jks.decrypt(entry.protectedPrivateKey, keyPassword)),
    chain: keyEntries.flatMap(({ chain }) => chain.map(pemOf)),
    trusted: entries
      .flatMap((entry) => ('chain' in entry ? entry.chain.slice(0, 1) : [entry.cert]))
      .map(pemOf),
  }
}

async function decodePkcs12(bytes: Buffer, password: string | null): Promise<StoreContent> {
  const { default: forge } = await import('node-forge')
  const { keys, certificates } = orFail('PKCS12', () => readPkcs12(forge, bytes, password ?? ''))
  // Java trusts only entries. A store from `openssl pkcs12 -nokeys` has none, and can only mean all its certificates.
  const trusted = certificates.filter(({ isEntry }) => isEntry || keys.length === 0)
  return {
    keys: keys.map((key) => () => key),
    chain: certificates.map(({ pem }) => pem),
    trusted: trusted.map(({ pem }) => pem),
  }
}

function orFail<T>(format: string, decode: () => T): T {
  try {
    return decode()
  } catch (error) {
    const reason = messageOf(error)
    throw new Error(
      /password/i.test(reason)
        ? 'the password is wrong or missing, or the store is corrupt'
        : `it is not a valid ${format} store (${reason})`,
    )
  }
}

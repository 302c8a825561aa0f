/**
 * Reads the private key, certificate chain and trusted certificates from PEM files or inline configs.
 *
 * The transport checks that the key matches the certificate.
 */
import { type Disk, DiskError } from '../../runtime/disk.ts'
import type { PeerTls } from '../../runtime/peers.ts'
import { readSmallFile } from '../../storage/atomic-file.ts'
import type { PemSource, TlsSettings } from './tls-settings.ts'

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g
const LINE_CHARACTERS = 64

/** Loads the material for mutual TLS between nodes. Errors name the config. */
export function readPeerTls(disk: Disk, settings: TlsSettings): PeerTls {
  const { key, certificateChain, authorities, keyPassword, verifiesHostName } = settings
  if (authorities === null)
    throw new Error('ssl.truststore.location: mutual TLS in the quorum requires a trust store')
  const privateKey = blocksOf(disk, key, 'ssl.keystore', /PRIVATE KEY$/)
  if (privateKey.length !== 1)
    throw new Error(
      `ssl.keystore: ${describeSource(key)} holds ${privateKey.length} private keys instead of one`,
    )
  return {
    privateKey: Buffer.from(privateKey.join('')),
    certificate: Buffer.from(blocksOf(disk, certificateChain, 'ssl.keystore', /^CERTIFICATE$/).join('')),
    authorities: Buffer.from(blocksOf(disk, authorities, 'ssl.truststore', /^CERTIFICATE$/).join('')),
    passphrase: keyPassword,
    verifiesHostName,
  }
}

/** The PEM blocks of that kind. Throws if there is none. */
function blocksOf(disk: Disk, source: PemSource, store: string, kind: RegExp): string[] {
  const text = 'text' in source ? source.text : fileText(disk, source.file, store)
  const blocks = [...text.matchAll(BLOCK)].filter(([, label = '']) => kind.test(label))
  const what = kind.test('CERTIFICATE') ? 'certificate' : 'private key'
  if (blocks.length === 0) throw new Error(`${store}: there is no PEM ${what} in ${describeSource(source)}`)
  return blocks.map(([, label = '', body = '']) => rewrapped(label, body))
}

/**
 * Inline PEM is on one line and needs rewrapping. Legacy encrypted keys have headers and keep their line
 * breaks.
 */
function rewrapped(label: string, body: string): string {
  const lines = body.includes(':')
    ? body.trim()
    : (body.replace(/\s+/g, '').match(new RegExp(`.{1,${LINE_CHARACTERS}}`, 'g')) ?? []).join('\n')
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`
}

function describeSource(source: PemSource): string {
  return 'file' in source ? source.file : 'the config'
}

function fileText(disk: Disk, path: string, store: string): string {
  let content: Buffer | null
  try {
    content = readSmallFile(disk, path)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new Error(`${store}.location: ${path} cannot be read: ${error.message}`)
  }
  if (content === null) throw new Error(`${store}.location: there is no file ${path}`)
  return content.toString('utf8')
}

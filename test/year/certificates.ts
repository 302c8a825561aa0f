/** Real certificates that expire in virtual time. OpenSSL reads the real clock, so the handshake is a model, and nothing is encrypted. */
import { X509Certificate } from 'node:crypto'
import { createAuthority, issueCertificate } from '../../src/security/tls/certificates.ts'
import { pemBlocks } from '../../src/security/tls/pem.ts'
import { replaceFileSync } from '../../src/storage/atomic-file.ts'

const CERTIFICATE_DAYS = 125
const AUTHORITY_DAYS = 200

export const TLS_CONFIGS = {
  'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': '/node.pem',
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': '/ca.pem',
}

function checkCertificate(cert: string, ca: string, nowMs: number) {
  const own = new X509Certificate(cert)
  const trusted = pemBlocks(ca, /^CERTIFICATE$/).map((pem) => new X509Certificate(pem))
  const anchor = trusted.find((one) => one.serialNumber === own.serialNumber || own.checkIssued(one))
  if (anchor === undefined) throw new Error('unable to verify the first certificate')
  if ([own, anchor].some(({ validTo }) => Date.parse(validTo) < nowMs))
    throw new Error('certificate has expired')
}

/** The `Tls` of all processes. A client checks the certificate with which its server last accepted, and presents none. */
export function virtualTls(nowMs: () => number) {
  const serversByHost = new Map()
  const verify = async (server, client) => checkCertificate(server.cert, client.ca, nowMs())

  return {
    verify,
    async accept(socket, options) {
      serversByHost.set(socket.localAddress, options)
      return { connection: socket, certificate: null }
    },
    async connect(socket, host, options) {
      await verify(serversByHost.get(host), options).catch((error) => {
        socket.destroy()
        throw error
      })
      return socket
    },
  }
}

/** The operator's side. Neither the first certificates nor the first CA last for the year. */
export class Certificates {
  /** The trust store of all clients and services. */
  readonly ssl = { ca: '' }
  readonly #nowMs: () => number
  readonly #disks = new Set()
  #authorities = []
  #authorityCount = 0

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
    this.addAuthority()
  }

  /** Gives a new node its files. */
  install(disk) {
    if (this.#disks.has(disk)) return
    this.#disks.add(disk)
    this.#writeTrustStores()
    this.#issueFor(disk)
  }

  addAuthority() {
    const name = `ca-${++this.#authorityCount}`
    this.#authorities.push(createAuthority({ name, nowMs: this.#nowMs(), validDays: AUTHORITY_DAYS }))
    this.#writeTrustStores()
  }

  /** The newest CA issues them. */
  renew() {
    for (const disk of this.#disks) this.#issueFor(disk)
  }

  removeOldAuthorities() {
    this.#authorities = this.#authorities.slice(-1)
    this.#writeTrustStores()
  }

  #issueFor(disk) {
    const options = { name: 'node', hosts: ['kafka'], nowMs: this.#nowMs(), validDays: CERTIFICATE_DAYS }
    const { key, certificate } = issueCertificate(this.#authorities.at(-1), options)
    replaceFileSync(disk, TLS_CONFIGS['ssl.keystore.location'], Buffer.from(key + certificate))
  }

  #writeTrustStores() {
    this.ssl.ca = this.#authorities.map(({ certificate }) => certificate).join('')
    for (const disk of this.#disks)
      replaceFileSync(disk, TLS_CONFIGS['ssl.truststore.location'], Buffer.from(this.ssl.ca))
  }
}

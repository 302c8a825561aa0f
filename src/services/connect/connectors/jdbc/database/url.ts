/** Parses the JDBC URLs of MySQL, MariaDB and PostgreSQL. Errors never quote a value, which may be a password. */
import { isLoopback } from '../../../../../common/address.ts'
import type { Properties } from '../../../api/index.ts'
import type { TlsPolicy } from './dialect.ts'

type TlsMode = TlsPolicy['mode']

export interface JdbcUrl {
  readonly dialect: 'mysql' | 'postgresql'
  readonly host: string
  readonly port: number
  readonly database: string
  readonly user: string | undefined
  readonly password: string | undefined
  readonly searchPath: string | undefined
  readonly connectTimeoutMs: number
  /** 0 for none, and null for the default. */
  readonly socketTimeoutMs: number | null
  readonly readsZeroDatesAsNull: boolean
  readonly allowsPublicKeyRetrieval: boolean
  readonly tlsMode: TlsMode
  /** A parameter has chosen `tlsMode`. */
  readonly isTlsChosen: boolean
  /** The stores, as Kafka's `ssl.*` configs. */
  readonly tlsStores: Properties
  /** The paths of a PEM certificate and key. */
  readonly tlsIdentity: { readonly cert: string; readonly key: string; readonly passphrase?: string } | null
}

const CONNECT_TIMEOUT_MS = 10_000
const PORTS = { mysql: 3306, postgresql: 5432 } as const

/** They tune the Java drivers, or select what the connectors always do. */
const WITHOUT_EFFECT = new Set(
  `useunicode characterencoding charactersetresults autoreconnect maxreconnects failoverreadonly tcpkeepalive
  servertimezone connectiontimezone uselegacydatetimecode usejdbccomplianttimezoneshift usetimezone usecursorfetch
  defaultfetchsize defaultrowfetchsize rewritebatchedstatements rewritebatchedinserts cacheprepstmts prepstmtcachesize
  prepstmtcachesqllimit useserverprepstmts preparethreshold allowmultiqueries nullcatalogmeanscurrent
  nulldatabasemeanscurrent tinyint1isbit usecompression stringtype applicationname loggerlevel logintimeout
  trustcertificatekeystoretype clientcertificatekeystoretype truststoretype keystoretype tcpnodelay usebulkstmts
  uselocalsessionstate maintaintimestats useinformationschema cacheresultsetmetadata cacheserverconfiguration
  elidesetautocommits binarytransfer assumeminserverversion logunclosedconnections loggerfile`.split(/\s+/),
)

const TLS_MODES = new Map<string, TlsMode>([
  ['false', 'disabled'],
  ['disable', 'disabled'],
  ['disabled', 'disabled'],
  ['allow', 'preferred'],
  ['prefer', 'preferred'],
  ['preferred', 'preferred'],
  ['require', 'required'],
  ['required', 'required'],
  ['trust', 'required'],
  ['verify-ca', 'verify-ca'],
  ['verify-full', 'verify-full'],
  ['verify-identity', 'verify-full'],
  ['true', 'verify-full'],
])

/** Remembers which parameters were read, so that no other is ignored. Names ignore case. */
class Parameters {
  readonly #unread: Map<string, { readonly name: string; readonly value: string }>

  constructor(entries: readonly (readonly [string, string])[]) {
    this.#unread = new Map(entries.map(([name, value]) => [name.toLowerCase(), { name, value }]))
  }

  has(name: string): boolean {
    return this.#unread.has(name.toLowerCase())
  }

  take(name: string): string | undefined {
    const entry = this.#unread.get(name.toLowerCase())
    this.#unread.delete(name.toLowerCase())
    return entry?.value
  }

  flag(name: string): boolean | undefined {
    const value = this.take(name)?.toLowerCase()
    if (value === undefined) return undefined
    if (!/^(true|yes|false|no|)$/.test(value)) throw new Error(`${name} must be true or false`)
    return value !== 'false' && value !== 'no'
  }

  count(name: string, unit: number): number | null {
    const value = this.take(name)
    if (value === undefined) return null
    if (!/^\d{1,6}$/.test(value)) throw new Error(`${name} must be an integer below 1000000`)
    return Number(value) * unit
  }

  refuseUnread(): void {
    for (const [lowerCase, { name, value }] of this.#unread) {
      if (WITHOUT_EFFECT.has(lowerCase)) continue
      // The text after an unescaped & in a password looks like a parameter.
      const label =
        value !== '' && /^[a-z.]+$/i.test(name) ? `the parameter ${name}` : 'one of the parameters'
      throw new Error(`${label} is not supported; remove it`)
    }
  }
}

function explicitTlsMode(parameters: Parameters): TlsMode | undefined {
  const text = parameters.take('sslMode')?.toLowerCase().replace('_', '-')
  if (text !== undefined && !TLS_MODES.has(text))
    throw new Error(
      'sslmode must be disable, prefer, require, verify-ca or verify-full, or the same in MySQL terms',
    )
  return TLS_MODES.get(text ?? '')
}

type TlsFields = Pick<JdbcUrl, 'tlsMode' | 'tlsStores' | 'tlsIdentity'>

function postgresTls(parameters: Parameters): TlsFields {
  const factory = parameters.take('sslfactory')
  if (factory && !/^org\.postgresql\.ssl\.(NonValidating|DefaultJavaSSL|LibPQ)Factory$/.test(factory))
    throw new Error('sslfactory names a Java class that is not supported; use sslmode and sslrootcert')
  const withSsl = factory?.includes('NonValidating') ? 'required' : 'verify-full'
  const implied = parameters.flag('ssl') ? withSsl : 'preferred'

  const ca = parameters.take('sslrootcert')
  const cert = parameters.take('sslcert')
  const key = parameters.take('sslkey')
  const passphrase = parameters.take('sslpassword')
  if (!cert !== !key) throw new Error('sslcert and sslkey must be set together')
  return {
    tlsMode: explicitTlsMode(parameters) ?? implied,
    tlsStores: ca ? { 'ssl.truststore.location': ca } : {},
    tlsIdentity: cert && key ? { cert, key, ...(passphrase && { passphrase }) } : null,
  }
}

/** Connector/J takes useSSL=true as a mere preference. A user who writes it expects encryption. */
function impliedMysqlMode(parameters: Parameters, verifies: boolean | undefined): TlsMode {
  const uses = parameters.flag('useSSL')
  const isRequired = parameters.flag('requireSSL') || uses
  if (uses === false && !isRequired) return 'disabled'
  if (verifies) return 'verify-ca'
  return isRequired ? 'required' : 'preferred'
}

/** MariaDB's driver checks the certificate and the host name, unless a parameter turns that off. */
function impliedMariadbMode(
  parameters: Parameters,
  verifies: boolean | undefined,
  hasTrust: boolean,
): TlsMode {
  const trusts = parameters.flag('trustServerCertificate')
  const skipsName = parameters.flag('disableSslHostnameVerification')
  const mode = impliedMysqlMode(parameters, verifies)
  if (mode === 'disabled' || (mode === 'preferred' && !hasTrust)) return mode
  if (trusts || verifies === false) return 'required'
  return skipsName ? 'verify-ca' : 'verify-full'
}

function mysqlTls(parameters: Parameters, scheme: string): TlsFields {
  const either = (...names: string[]): string | undefined =>
    names.map((name) => parameters.take(name)).find(Boolean)
  const path = (...names: string[]): string | undefined => either(...names)?.replace(/^file:(\/\/)?/, '')
  const trust = path('trustCertificateKeyStoreUrl', 'trustStore') ?? path('serverSslCert')
  const stores = Object.entries({
    'ssl.truststore.location': trust,
    'ssl.truststore.password': either('trustCertificateKeyStorePassword', 'trustStorePassword'),
    'ssl.keystore.location': path('clientCertificateKeyStoreUrl', 'keyStore'),
    'ssl.keystore.password': either('clientCertificateKeyStorePassword', 'keyStorePassword'),
    'ssl.enabled.protocols': either('tlsVersions', 'enabledTLSProtocols', 'enabledSslProtocolSuites'),
  }).filter((entry): entry is [string, string] => Boolean(entry[1]))

  // With permitMysqlScheme, MariaDB's driver serves a jdbc:mysql URL.
  const isMariadb = parameters.flag('permitMysqlScheme') || /^mariadb$/i.test(scheme)
  const verifies = parameters.flag('verifyServerCertificate')
  const implied = isMariadb
    ? impliedMariadbMode(parameters, verifies, trust !== undefined)
    : impliedMysqlMode(parameters, verifies)
  return {
    tlsMode: explicitTlsMode(parameters) ?? implied,
    tlsStores: Object.fromEntries(stores),
    tlsIdentity: null,
  }
}

/** Certificates in the URL are never ignored: they raise the mode to where they have an effect. */
function failClosed(tls: TlsFields): TlsFields {
  const hasTrust = 'ssl.truststore.location' in tls.tlsStores
  if (!hasTrust && !('ssl.keystore.location' in tls.tlsStores) && tls.tlsIdentity === null) return tls
  if (tls.tlsMode === 'disabled') throw new Error('it names certificates, but disables TLS')
  return tls.tlsMode.startsWith('verify') ? tls : { ...tls, tlsMode: hasTrust ? 'verify-ca' : 'required' }
}

/**
 * For a config that chooses no TLS mode. Any machine on the path could then pose as the server, and receive the password and the rows.
 * Only validation refuses that, so that stored connectors continue.
 */
export function unverifiedServerProblem(
  host: string,
  name: string,
  verifying: string,
  trusting: string,
): string | undefined {
  if (isLoopback(host)) return undefined
  return (
    `The connection would not verify that the server is ${host}. Set ${name}=${verifying}, and name the authority of its certificate ` +
    `unless that is a public one. On a network that you trust, set ${name}=${trusting}`
  )
}

/** `extra` holds the `connection.*` configs, which Java passes to the driver. The URL's own parameters win. */
export function parseJdbcUrl(text: string, extra: Properties = {}): JdbcUrl {
  const [, scheme, rest = ''] = /^(?:jdbc:)?(mysql|mariadb|postgresql|postgres):(\/\/.*)$/is.exec(text) ?? []
  if (scheme === undefined)
    throw new Error('expected jdbc:mysql://HOST:PORT/DATABASE or jdbc:postgresql://HOST:PORT/DATABASE')
  if (/^\/\/[^/?@]*,[^/?@]*([/?]|$)/.test(rest))
    throw new Error('several hosts are not supported; name one, or a proxy')
  // A password may contain #, which does not start a fragment here.
  const escaped = `jdbc:${rest.replaceAll('#', '%23')}`
  if (!URL.canParse(escaped)) throw new Error('the host or port is malformed')
  const url = new URL(escaped)

  const dialect = /^postgres/i.test(scheme) ? 'postgresql' : 'mysql'
  const isMysql = dialect === 'mysql'
  const parameters = new Parameters([...Object.entries(extra), ...url.searchParams])
  const timeoutUnitMs = isMysql ? 1 : 1000
  const zeroDates = (isMysql && parameters.take('zeroDateTimeBehavior')) || 'exception'
  if (!/^(exception|convert_?to_?null)$/i.test(zeroDates))
    throw new Error('zeroDateTimeBehavior must be EXCEPTION or CONVERT_TO_NULL')

  const hasTlsMode = parameters.has('sslMode')
  const tls = failClosed(isMysql ? mysqlTls(parameters, scheme) : postgresTls(parameters))
  const parsed: JdbcUrl = {
    dialect,
    host: url.hostname.replace(/^\[|\]$/g, '') || 'localhost',
    port: Number(url.port) || PORTS[dialect],
    database: decodeURIComponent(url.pathname.slice(1)),
    user: parameters.take('user') ?? (decodeURIComponent(url.username) || undefined),
    password: parameters.take('password') ?? (decodeURIComponent(url.password) || undefined),
    searchPath: isMysql ? undefined : parameters.take('currentSchema'),
    connectTimeoutMs: parameters.count('connectTimeout', timeoutUnitMs) || CONNECT_TIMEOUT_MS,
    socketTimeoutMs: parameters.count('socketTimeout', timeoutUnitMs),
    allowsPublicKeyRetrieval: isMysql && parameters.flag('allowPublicKeyRetrieval') === true,
    readsZeroDatesAsNull: /null$/i.test(zeroDates),
    ...tls,
    isTlsChosen: hasTlsMode || tls.tlsMode !== 'preferred',
  }
  parameters.refuseUnread()
  return parsed
}

/** A connection that is opened on demand, and whose failures become the errors that the worker understands. */

import { readFile } from 'node:fs/promises'
import { messageOf, toError } from '../../../../../common/errors.ts'
import { type TimeZone, timeZone } from '../../../../common/java/time-zone.ts'
import {
  type ConfigProblems,
  DataError,
  isRetriable,
  type PluginContext,
  RetriableError,
} from '../../../api/index.ts'
import { loadTls } from '../../common/tls.ts'
import { type ConnectionConfig, urlOf } from './config.ts'
import { AdaptiveDeadline } from './deadline.ts'
import type { Dialect, Session, TlsPolicy } from './dialect.ts'
import { mysqlDialect } from './mysql.ts'
import { postgresDialect } from './postgres.ts'
import { type JdbcUrl, unverifiedServerProblem } from './url.ts'

/** How long a statement may still run once its task is stopping. */
const STOP_GRACE_MS = 3000
/**
 * How the drivers report a connection that closed or timed out, without a system error code. During a TLS handshake, mysql2
 * overwrites that code.
 */
const CONNECTION_LOST =
  /connection (lost|terminated)|closed state|timeout expired|not queryable|socket disconnected|\bE(NOTFOUND|CONNRESET|PIPE|TIMEDOUT)\b/i

/** The database refuses a statement for one of its rows. */
export class RefusedRowError extends DataError {
  readonly nullColumn: string | undefined

  constructor(message: string, nullColumn: string | undefined) {
    super(message)
    this.nullColumn = nullColumn
  }
}

export class Database {
  readonly url: JdbcUrl
  readonly dialect: Dialect
  readonly zone: TimeZone
  readonly #context: PluginContext
  readonly #foldsNames: boolean
  readonly #deadline = new AdaptiveDeadline()
  #closing = new AbortController()
  #session: Session | null = null
  #isLost = false
  #rejectPending: ((error: Error) => void) | null = null

  constructor(config: ConnectionConfig, context: PluginContext) {
    this.url = urlOf(config, context.properties)
    this.dialect = this.url.dialect === 'mysql' ? mysqlDialect : postgresDialect
    this.zone = timeZone(config['db.timezone'])
    this.#context = context
    this.#foldsNames = config['quote.sql.identifiers'] === 'never' && this.url.dialect === 'postgresql'
    context.signal.addEventListener('abort', () => context.clock.schedule(STOP_GRACE_MS, () => this.close()))
  }

  /** The name that the database stores for a name from a config or a record. */
  fold(name: string): string {
    return this.#foldsNames ? name.toLowerCase() : name
  }

  /** Equal for two names of the same column. */
  columnKey(name: string): string {
    return this.url.dialect === 'mysql' ? name.toLowerCase() : this.fold(name)
  }

  /** Such as `MySQL at db:3306`. */
  get label(): string {
    return `${this.dialect.name} at ${this.url.host}:${this.url.port}`
  }

  /** Logs in, unless the connection is open. */
  async open(): Promise<Session> {
    try {
      this.#session ??= await this.#connect()
      return this.#session
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** If `work` fails, the connection is closed, which also ends its transaction or cursor. Calls must not overlap. */
  async run<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const session = await this.open()
    try {
      return await work(session)
    } catch (error) {
      this.close()
      throw error
    }
  }

  /**
   * Lets the next call reconnect if the server has closed the connection, as it does after its idle timeout. The caller must
   * have no transaction or cursor open.
   */
  discardIfLost(): void {
    if (this.#isLost) this.close()
  }

  close(reason = 'the connection was closed'): void {
    const error = new RetriableError(reason)
    this.#rejectPending?.(error)
    this.#closing.abort(error)
    this.#session = null
    this.#isLost = false
  }

  async #connect(): Promise<Session> {
    const { user = '', password = '' } = this.url
    const tls = await loadTlsPolicy(this.url, this.#context)
    this.#closing = new AbortController()
    const { signal } = this.#closing
    // A broken connection stays in place until a call fails on it, so that the caller learns that its cursor is gone.
    let loss: RetriableError | null = null
    const onLost = (error: Error): void => {
      loss ??= new RetriableError(error.message)
      if (signal.aborted) return
      this.#isLost = true
      this.#rejectPending?.(loss)
    }
    const call = <T>(start: () => Promise<T>): Promise<T> =>
      this.#guard(() => (loss || signal.aborted ? Promise.reject(loss ?? signal.reason) : start()))

    const driver = await call(() =>
      this.dialect.connect({ ...this.url, user, password }, tls, { onLost, signal }),
    )
    const readBinlog = driver.readBinlog?.bind(driver)
    return {
      query: (sql, values) => call(() => driver.query(sql, values)),
      openCursor: (sql, values) => call(() => driver.openCursor(sql, values)),
      fetch: (count) => call(() => driver.fetch(count)),
      ...(readBinlog && { readBinlog: (request) => call(() => readBinlog(request)) }),
    }
  }

  async #guard<T>(start: () => Promise<T>): Promise<T> {
    const { clock } = this.#context
    const startMs = clock.monotonicMs()
    const timeoutMs = this.url.socketTimeoutMs ?? this.#deadline.timeoutMs(startMs)
    const onTimeout = (): void => {
      const advice = this.url.socketTimeoutMs === null ? 'the next attempt waits longer' : 'see socketTimeout'
      this.close(`no response within ${timeoutMs} ms; ${advice}`)
    }
    const timer = timeoutMs > 0 ? clock.schedule(timeoutMs, onTimeout) : undefined
    try {
      return await new Promise<T>((resolve, reject) => {
        this.#rejectPending = reject
        start().then(resolve, reject)
      })
    } catch (error) {
      throw translateError(toError(error), this.dialect, this.label, this.url.password)
    } finally {
      this.#rejectPending = null
      timer?.cancel()
      this.#deadline.observe(startMs, clock.monotonicMs())
    }
  }
}

/** The driver's error is not kept as the cause, because it carries the statement and its values. */
export function translateError(error: Error, dialect: Dialect, label: string, password = ''): Error {
  const failure = dialect.classify(error)
  const reason = failure?.message ?? (error.message || String((error as NodeJS.ErrnoException).code))
  const message = `${label}: ${password ? reason.replaceAll(password, '[hidden]') : reason}`
  const { errno } = error as { errno?: number }
  if (failure?.blame === 'record')
    return Object.assign(new RefusedRowError(message, failure.nullColumn), { errno })
  const isTransient = failure
    ? failure.blame === 'transient'
    : isRetriable(error) || CONNECTION_LOST.test(reason)
  return Object.assign(isTransient ? new RetriableError(message) : new Error(message), { errno })
}

/** For an error of `translateError`. Neither server says whether the user or the password is wrong. */
export function isLoginRefused(error: unknown): boolean {
  return /\((SQLSTATE 28P01|error 1045)\)$/.test(messageOf(error))
}

export async function loadTlsPolicy(
  { tlsMode: mode, tlsStores, tlsIdentity }: Pick<JdbcUrl, 'tlsMode' | 'tlsStores' | 'tlsIdentity'>,
  context: PluginContext,
): Promise<TlsPolicy> {
  const options = Object.keys(tlsStores).length === 0 ? {} : await loadTls(tlsStores, context)
  if (tlsIdentity === null) return { mode, options }
  const read = async (path: string): Promise<string> =>
    readFile(await context.resolvePath(path, 'key-store'), 'utf8')
  const cert = await read(tlsIdentity.cert)
  const key = await read(tlsIdentity.key)
  return { mode, options: { ...options, ...tlsIdentity, cert, key } }
}

/** `check` may throw to refuse the database. */
export async function validateLogin(
  config: ConnectionConfig,
  context: PluginContext,
  check?: (database: Database, session: Session) => Promise<unknown>,
): Promise<ConfigProblems> {
  const database = new Database(config, context)
  const { host, isTlsChosen } = database.url
  const tlsProblem = isTlsChosen
    ? undefined
    : unverifiedServerProblem(host, 'sslmode', 'verify-full', 'prefer')
  if (tlsProblem !== undefined) return { 'connection.url': tlsProblem }

  try {
    const session = await database.open()
    await check?.(database, session)
    return {}
  } catch (error) {
    const isOfPassword = isLoginRefused(error) && config['connection.password'] !== null
    return { [isOfPassword ? 'connection.password' : 'connection.url']: messageOf(error) }
  } finally {
    database.close()
  }
}

/**
 * The interface to the broker's operational log. Never call it on a hot path, or with record contents or
 * secrets.
 */
export type LogFields = Readonly<Record<string, string | number | boolean | bigint | null | undefined>>

export interface Log {
  /** Details for a diagnosis, which the default level omits. */
  debug(event: string, fields?: LogFields): void
  /** A normal change of state. */
  info(event: string, fields?: LogFields): void
  /** A problem that the process can continue with. */
  warn(event: string, fields?: LogFields): void
  /** A failure that needs an operator. */
  error(event: string, fields?: LogFields): void
  /** A log that adds `fields` to every line. */
  child(fields: LogFields): Log
}

/** In rising order of severity. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const

export type LogLevel = (typeof LOG_LEVELS)[number]

/** The lowest level that a log and its children write. It may be changed at any time. */
export interface LogThreshold {
  level: LogLevel
}

export const silentLog: Log = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child() {
    return silentLog
  },
}

/**
 * `Log` on pino: human-readable on a terminal, JSON lines otherwise.
 *
 * It writes to stderr, because stdout carries command output such as `listening on …`.
 */
import { type Logger, pino } from 'pino'
import type { Log, LogFields } from '../log.ts'

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'

/** JSON has no bigint, so those values become strings. */
function printable(fields: LogFields | undefined): Record<string, unknown> {
  if (fields === undefined) return {}
  const result: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(fields))
    result[name] = typeof value === 'bigint' ? value.toString() : value
  return result
}

function wrap(logger: Logger): Log {
  return {
    debug: (event, fields) => logger.debug(printable(fields), event),
    info: (event, fields) => logger.info(printable(fields), event),
    warn: (event, fields) => logger.warn(printable(fields), event),
    error: (event, fields) => logger.error(printable(fields), event),
    child: (fields) => wrap(logger.child(printable(fields))),
  }
}

/** `terminal` selects the human-readable format. */
export async function createNodeLog(level: LogLevel, terminal: boolean): Promise<Log> {
  if (!terminal) return wrap(pino({ level, base: null }, pino.destination({ fd: 2, sync: true })))
  const { default: pretty } = await import('pino-pretty')
  return wrap(
    pino(
      { level, base: null },
      pretty({
        destination: 2,
        sync: true,
        singleLine: true,
        ignore: 'pid,hostname',
        translateTime: 'SYS:HH:MM:ss.l',
      }),
    ),
  )
}

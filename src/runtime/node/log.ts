/**
 * `Log` on pino: human-readable on a terminal, JSON lines otherwise.
 *
 * It writes to stderr, because stdout carries command output such as `listening on …`.
 */
import { type Logger, pino } from 'pino'
import { escapeControls } from '../../common/escape-controls.ts'
import { LOG_LEVELS, type Log, type LogFields, type LogLevel, type LogThreshold } from '../log.ts'

/** JSON has no bigint, so those values become strings. */
function printable(fields: LogFields | undefined): Record<string, unknown> {
  if (fields === undefined) return {}
  const result: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(fields))
    result[name] = typeof value === 'bigint' ? value.toString() : value
  return result
}

function wrap(logger: Logger, threshold: LogThreshold): Log {
  const writer =
    (level: Exclude<LogLevel, 'silent'>) =>
    (event: string, fields?: LogFields): void => {
      if (LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(threshold.level))
        logger[level](printable(fields), event)
    }
  return {
    debug: writer('debug'),
    info: writer('info'),
    warn: writer('warn'),
    error: writer('error'),
    child: (fields) => wrap(logger.child(printable(fields)), threshold),
  }
}

async function loadTerminalFormat(): Promise<(line: string) => string> {
  const { default: pretty } = await import('pino-pretty')
  return pretty.prettyFactory({ singleLine: true, ignore: 'pid,hostname', translateTime: 'SYS:HH:MM:ss.l' })
}

/** JSON leaves DEL, C1 controls and bidirectional overrides unescaped. In a client id, they could act on a terminal. */
function escapeHighControls(line: string): string {
  return line.replace(/[\x7f-\uffff]+/g, escapeControls)
}

/** `terminal` selects the human-readable format. Every line has the fields of `common`. */
export async function createNodeLog(
  threshold: LogThreshold,
  terminal: boolean,
  common: LogFields = {},
): Promise<Log> {
  const options = { level: 'debug', base: null, mixin: () => printable(common) }
  const format = terminal ? await loadTerminalFormat() : (line: string) => line
  const stderr = pino.destination({ fd: 2, sync: true })
  const write = (line: string): boolean => stderr.write(escapeHighControls(format(line)))
  return wrap(pino(options, { write }), threshold)
}

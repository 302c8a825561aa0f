/** kafkajs's logger: levels, namespaces, and JSON lines on the console by default. */
import { environmentVariable, printLine, wallMs } from './node/environment.ts'

export const logLevel = { NOTHING: 0, ERROR: 1, WARN: 2, INFO: 4, DEBUG: 5 } as const
export type logLevel = (typeof logLevel)[keyof typeof logLevel]

export interface LoggerEntryContent {
  readonly timestamp: string
  readonly message: string
  [field: string]: unknown
}

export interface LogEntry {
  /** Undefined for the root logger. */
  namespace: string
  level: logLevel
  label: string
  log: LoggerEntryContent
}

export type logCreator = (level: logLevel) => (entry: LogEntry) => void

type LogMethod = (message: string, fields?: object) => void

export type Logger = {
  error: LogMethod
  warn: LogMethod
  info: LogMethod
  debug: LogMethod
  /** With a level, the namespace ignores `setLogLevel`. */
  namespace: (namespace: string, level?: logLevel) => Logger
  /** Applies to all loggers of the same `Kafka`. */
  setLogLevel: (level: logLevel) => void
}

const CONSOLE_METHODS = { ERROR: 'error', WARN: 'warn', INFO: 'info', DEBUG: 'log' } as const
type Label = keyof typeof CONSOLE_METHODS

function printEntry({ namespace, label, log }: LogEntry): void {
  const message = namespace ? `[${namespace}] ${log.message}` : `${log.message}`
  let line: string
  try {
    line = JSON.stringify({ level: label, ...log, message })
  } catch {
    // A handler's error may be circular, and must not be replaced by this one.
    line = JSON.stringify({ level: label, timestamp: log.timestamp, logger: log.logger, message })
  }
  printLine(CONSOLE_METHODS[label as Label], line)
}

function environmentLevel(): logLevel | undefined {
  return logLevel[environmentVariable('KAFKAJS_LOG_LEVEL')?.toUpperCase() as Label]
}

export function createLogger(
  level: logLevel = logLevel.INFO,
  creator: logCreator = () => printEntry,
): Logger {
  let sharedLevel = environmentLevel() ?? level
  const write = creator(sharedLevel)

  const loggerOf = (namespace?: string, ownLevel?: logLevel): Logger => {
    const methodOf =
      (label: Label): LogMethod =>
      (message, fields) => {
        if (logLevel[label] > (ownLevel ?? sharedLevel)) return
        const log = { timestamp: new Date(wallMs()).toISOString(), logger: 'kafkajs', message, ...fields }
        write({ namespace: namespace as string, level: logLevel[label], label, log })
      }
    return {
      info: methodOf('INFO'),
      error: methodOf('ERROR'),
      warn: methodOf('WARN'),
      debug: methodOf('DEBUG'),
      namespace: (name, wanted) => loggerOf(name, environmentLevel() ?? wanted),
      setLogLevel: (wanted) => {
        sharedLevel = wanted
      },
    }
  }
  return loggerOf()
}

/** Bounds the lines of one kind of event. When a broker fails, thousands of partitions change at once. */
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log, LogFields } from '../../runtime/log.ts'

/** Lines beyond the limit go to the debug level, and are counted in one line at the end of the window. */
export function burstLimitedLog(clock: Clock, log: Log, subject: string): Log {
  let windowEndMs = Number.NEGATIVE_INFINITY
  let lineCount = 0
  let omittedCount = 0
  const reportOmitted = (): void => {
    log.info(`Omitted ${omittedCount} more ${subject}; the debug level logs them all`, {
      omitted: omittedCount,
    })
    omittedCount = 0
  }
  const limited =
    (level: 'info' | 'warn') =>
    (event: string, fields?: LogFields): void => {
      const nowMs = clock.monotonicMs()
      if (nowMs >= windowEndMs) {
        windowEndMs = nowMs + limits.changeLogWindowMs
        lineCount = 0
      }
      const isOmitted = ++lineCount > limits.changeLogLinesPerWindowMax
      log[isOmitted ? 'debug' : level](event, fields)
      if (isOmitted && omittedCount++ === 0) clock.schedule(windowEndMs - nowMs, reportOmitted)
    }
  return {
    debug: (event, fields) => log.debug(event, fields),
    info: limited('info'),
    warn: limited('warn'),
    error: (event, fields) => log.error(event, fields),
    child: (fields) => burstLimitedLog(clock, log.child(fields), subject),
  }
}

/** A broker log that passes each error to a callback as one line, and drops the other levels. */
import { type Log, type LogFields, silentLog } from '../../runtime/log.ts'

export function errorLog(onLine: (line: string) => void, bound: LogFields = {}): Log {
  return {
    ...silentLog,
    error(event, fields = {}) {
      const pairs = Object.entries({ ...bound, ...fields }).map(
        ([name, value]) => `${name}=${firstLine(String(value))}`,
      )
      onLine([event, ...pairs].join(' '))
    },
    child: (fields) => errorLog(onLine, { ...bound, ...fields }),
  }
}

/** Keeps stack traces out of the history. */
function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}

/** A broker log that passes each error to a callback as one line, and drops the other levels. */
import { type Log, type LogFields, silentLog } from '../runtime/log.ts'

export function logOfTrouble(tell: (words: string) => void, bound: LogFields = {}): Log {
  return {
    ...silentLog,
    error(event, fields = {}) {
      const told = Object.entries({ ...bound, ...fields }).map(
        ([name, value]) => `${name}=${firstLine(String(value))}`,
      )
      tell([event, ...told].join(' '))
    },
    child: (fields) => logOfTrouble(tell, { ...bound, ...fields }),
  }
}

/** Keeps stack traces out of the history. */
function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}

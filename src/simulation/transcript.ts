/**
 * The log of a simulation, with a hash that must be equal for the same seed and code.
 *
 * The hash covers every line, kept or not. It excludes stack traces, because they contain the path of the
 * checkout. Lines carry virtual time.
 */
import { crc32c } from '../protocol/records/crc32c.ts'
import type { Log, LogFields } from '../runtime/log.ts'

const LINES_MAX = 200_000
const STACK_LINE = /\n\s+at .*/g
type Level = 'debug' | 'info' | 'warn' | 'error'

export class Transcript {
  readonly #nowMs: () => number
  readonly #keepsLines: boolean
  readonly #lines: string[] = []
  /** They receive what brokers log as errors. */
  readonly errorListeners: ((source: string, event: string, fields: LogFields) => void)[] = []
  #hash = 0
  #count = 0

  constructor(nowMs: () => number, keepsLines: boolean) {
    this.#nowMs = nowMs
    this.#keepsLines = keepsLines
  }

  /** Eight hexadecimal digits. */
  get hash(): string {
    return this.#hash.toString(16).padStart(8, '0')
  }

  get lineCount(): number {
    return this.#count
  }

  /** The most recent lines, up to `LINES_MAX`. */
  get lines(): readonly string[] {
    return this.#lines
  }

  note(source: string, message: string): void {
    const line = `${this.#nowMs().toFixed(3).padStart(12)} ${source.padEnd(8)} ${message}`
    const bytes = Buffer.from(`${this.#hash} ${line.replaceAll(STACK_LINE, '')}`)
    this.#hash = crc32c(bytes, 0, bytes.length)
    this.#count++
    if (!this.#keepsLines) return
    if (this.#lines.length >= LINES_MAX) this.#lines.splice(0, LINES_MAX / 2)
    this.#lines.push(line)
  }

  /** Returns a broker log that writes to this transcript. */
  logOf(source: string, bound: LogFields = {}): Log {
    const write =
      (level: Level) =>
      (event: string, fields: LogFields = {}): void => {
        if (level === 'error') for (const listener of this.errorListeners) listener(source, event, fields)
        const pairs = Object.entries({ ...bound, ...fields }).map(([name, value]) => `${name}=${value}`)
        this.note(source, [level === 'info' ? '' : level, event, ...pairs].filter(Boolean).join(' '))
      }
    return {
      debug: () => {},
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
      child: (fields) => this.logOf(source, { ...bound, ...fields }),
    }
  }
}

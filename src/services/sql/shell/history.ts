/** The statements of earlier sessions, one per line in a file that only its owner can read. */

import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { messageOf } from '../../../common/errors.ts'
import { tokenize } from '../syntax/lexer.ts'

export const HISTORY_ENTRIES_MAX = 1_000

/** Any connector property and any variable can be a password, whatever its name. */
const MAY_HOLD_SECRET =
  /\bDEFINE\b|\bCONNECTOR\b.*\bWITH\b|passw(or)?d|secret|credential|token|jaas|api.?key|:\/\/[^\s/]*@/is

/** Without comments, which would swallow the rest of the line. */
function oneLine(sql: string): string {
  const tokens = tokenize(sql)
  const spaced = tokens.map(
    ({ start, end }, index) => (tokens[index - 1]?.end === start ? '' : ' ') + sql.slice(start, end),
  )
  return spaced.join('').trim()
}

export class History {
  /** The newest is first. */
  readonly entries: string[] = []
  #path: string | null
  readonly #warn: (message: string) => void

  constructor(path: string | null, warn: (message: string) => void) {
    this.#path = path
    this.#warn = warn
    this.#withFile((file) => {
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
      if (!existsSync(file)) return
      // Such as /dev/null, whose mode must not change.
      if (!statSync(file).isFile()) throw new Error('it is not a regular file')
      chmodSync(file, 0o600)
      const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean)
      const kept = lines.slice(-HISTORY_ENTRIES_MAX)
      if (lines.length > 2 * HISTORY_ENTRIES_MAX) writeFileSync(file, `${kept.join('\n')}\n`)
      this.entries.push(...kept.reverse())
    })
  }

  /** A statement that may hold a password can be recalled in this session, but is not stored. */
  add(sql: string): void {
    const line = oneLine(sql)
    if (line === '' || line.includes('\n') || line === this.entries[0]) return
    this.entries.unshift(line)
    if (!MAY_HOLD_SECRET.test(line))
      this.#withFile((file) => appendFileSync(file, `${line}\n`, { mode: 0o600 }))
  }

  #withFile(use: (path: string) => void): void {
    try {
      if (this.#path !== null) use(this.#path)
    } catch (error) {
      this.#warn(`The history is not saved in ${this.#path}: ${messageOf(error)}`)
      this.#path = null
    }
  }
}

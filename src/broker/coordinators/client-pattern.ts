/**
 * Compiles a regular expression that a client sent. Like Kafka, it uses RE2, which takes linear time. JavaScript's
 * engine backtracks, so one pattern could block the broker for hours.
 */
import type { RE2JS } from 're2js'
import { loadRe2 } from '../../protocol/lazy-modules.ts'
import { limits } from '../../runtime/limits.ts'

/** Returns the problem if the pattern is invalid or too large. */
export function compileClientPattern(regex: string): RE2JS | string {
  const { clientPatternCharactersMax, clientPatternInstructionsMax } = limits
  if (regex.length > clientPatternCharactersMax)
    return `it has more than ${clientPatternCharactersMax} characters`

  const { RE2JS, RE2JSSyntaxException } = loadRe2()
  try {
    const compiled = RE2JS.compile(regex)
    return compiled.programSize() > clientPatternInstructionsMax
      ? 'its repetitions make it too large'
      : compiled
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return error.getDescription()
    throw error
  }
}

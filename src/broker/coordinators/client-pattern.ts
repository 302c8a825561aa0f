/**
 * Compiles a regular expression that a client sent. Like Kafka, it uses RE2, which takes linear time. JavaScript's
 * engine backtracks, so one pattern could block the broker for hours.
 */
import type { RE2JS } from 're2js'
import { loadRe2 } from '../../common/packages.ts'
import { limits } from '../../runtime/limits.ts'

/** Flags, a quotation, an escape, a character class, a counted repetition or one character. */
const TOKEN =
  /\(\?[imsU-]*\)|\\Q.*?(?:\\E|$)|\\[pPx]\{\w*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]?|\{(\d+)(?:,(\d*))?\}|./gs
/** Flags and an empty quotation match nothing, so a repetition after them applies to what precedes them. */
const NO_OPERAND = /^(?:\(\?|\\Q\\E$)/
const IGNORES_CASE = /\(\?[msU]*i/
/** To ignore case, RE2 visits every character of a range, which takes milliseconds if it ends beyond Latin-1. */
const WIDE_RANGE = /-(?:\\x\{|[\u0100-\uffff])/g
const WIDE_RANGES_MAX = 8
const TOO_LARGE = 'its repetitions make it too large'

/** The number of characters and classes once counted repetitions are written out, as compiling does. */
function expandedSize(regex: string): number {
  const enclosing: number[] = []
  let size = 0
  let lastSize = 0
  for (const [token, min, max] of regex.matchAll(TOKEN)) {
    if (NO_OPERAND.test(token)) continue
    if (token === '(') {
      enclosing.push(size)
      size = 0
    } else if (token === ')') {
      lastSize = size
      size += enclosing.pop() ?? 0
    } else if (min !== undefined) {
      const count = Math.max(1, Number(max || min))
      size += lastSize * (count - 1)
      lastSize *= count
    } else {
      lastSize = token.startsWith('\\Q') ? token.length : 1
      size += lastSize
    }
  }
  return size
}

/** Returns the problem if the pattern is invalid or too large. */
export function compileClientPattern(regex: string): RE2JS | string {
  const { clientPatternCharactersMax, clientPatternInstructionsMax } = limits
  if (regex.length > clientPatternCharactersMax)
    return `it has more than ${clientPatternCharactersMax} characters`
  // Compiling these would take seconds. The margin leaves the exact verdict on the size to the compiler.
  if (expandedSize(regex) > 4 * clientPatternInstructionsMax) return TOO_LARGE
  if (IGNORES_CASE.test(regex) && (regex.match(WIDE_RANGE)?.length ?? 0) > WIDE_RANGES_MAX)
    return `it ignores case in more than ${WIDE_RANGES_MAX} ranges beyond Latin-1`

  const { RE2JS, RE2JSSyntaxException } = loadRe2()
  try {
    const compiled = RE2JS.compile(regex)
    return compiled.programSize() > clientPatternInstructionsMax ? TOO_LARGE : compiled
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return error.getDescription()
    throw error
  }
}

/** Regular expressions from configs, in Java's syntax. */

import { messageOf } from '../../../common/errors.ts'
import { JavaRegex } from '../../common/java/regex/java-regex.ts'

export function compilePattern(pattern: string): JavaRegex {
  return new JavaRegex(pattern, { toleratesRe2: true })
}

/** For the `check` of a config key. */
export function patternProblem(pattern: string): string | undefined {
  try {
    compilePattern(pattern)
    return undefined
  } catch (error) {
    return `is not a regular expression without lookaround or backreferences: ${messageOf(error)}`
  }
}

export function patternsProblem(patterns: readonly string[]): string | undefined {
  return patterns.map(patternProblem).find(Boolean)
}

/** For the consumer, which takes a RegExp and only tests topic names with it. */
export class TopicPattern extends RegExp {
  readonly #compiled: JavaRegex

  constructor(pattern: string) {
    super('')
    this.#compiled = compilePattern(pattern)
  }

  override test(topic: string): boolean {
    return this.#compiled.matches(topic)
  }
}

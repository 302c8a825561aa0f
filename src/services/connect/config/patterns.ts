/** Regular expressions from configs. RE2 takes Java's syntax without lookaround, and matches in linear time. */

import { RE2JS } from 're2js'
import { messageOf } from '../../../common/errors.ts'

export function compilePattern(pattern: string): RE2JS {
  return RE2JS.compile(pattern)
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
  readonly #compiled: RE2JS

  constructor(pattern: string) {
    super('')
    this.#compiled = compilePattern(pattern)
  }

  override test(topic: string): boolean {
    return this.#compiled.matches(topic)
  }
}

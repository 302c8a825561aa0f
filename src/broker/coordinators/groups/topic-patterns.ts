/** Matches topic names against the regex subscriptions of consumer groups. */

import type { RE2JS } from 're2js'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { limits } from '../../../runtime/limits.ts'
import { compileClientPattern } from '../client-pattern.ts'

interface Pattern {
  readonly compiled: RE2JS
  /** The topic names that `matches` was computed for. */
  names: MetadataImage['topicIds'] | null
  matches: readonly string[]
}

export class TopicPatterns {
  /** Least recently used first. */
  readonly #patterns = new Map<string, Pattern>()

  /** Null if the regex is valid. */
  problemOf(regex: string): string | null {
    const pattern = this.#compile(regex)
    return typeof pattern === 'string' ? pattern : null
  }

  /**
   * Returns the matching topic names. A regex that exceeds Sluice's limit matches nothing, even if Kafka once accepted
   * and stored it.
   */
  matching(regex: string, { topicIds: names }: MetadataImage): readonly string[] {
    const pattern = this.#compile(regex)
    if (typeof pattern === 'string') return []
    const { names: before, compiled } = pattern
    if (before === names) return pattern.matches
    const matched = new Set(pattern.matches)
    pattern.matches = [...names.keys()].filter((name) =>
      before?.has(name) ? matched.has(name) : compiled.matches(name),
    )
    pattern.names = names
    return pattern.matches
  }

  #compile(regex: string): Pattern | string {
    const compiled = this.#patterns.get(regex)?.compiled ?? compileClientPattern(regex)
    if (typeof compiled === 'string') return compiled

    const pattern = this.#patterns.get(regex) ?? { compiled, names: null, matches: [] }
    this.#patterns.delete(regex)
    this.#patterns.set(regex, pattern)
    const [oldest = ''] = this.#patterns.keys()
    if (this.#patterns.size > limits.topicPatternsCachedMax) this.#patterns.delete(oldest)
    return pattern
  }
}

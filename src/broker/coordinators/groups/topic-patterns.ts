/** Matches topic names against the regex subscriptions of consumer groups. RE2 takes linear time for any pattern. */
import type { RE2JS } from 're2js'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { loadRe2 } from '../../../protocol/lazy-modules.ts'
import { limits } from '../../../runtime/limits.ts'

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

  /** A regex that Kafka stored but that exceeds our limit matches nothing. */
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
    const pattern = this.#patterns.get(regex) ?? compile(regex)
    if (typeof pattern === 'string') return pattern
    this.#patterns.delete(regex)
    this.#patterns.set(regex, pattern)
    const [oldest = ''] = this.#patterns.keys()
    if (this.#patterns.size > limits.topicPatternsCachedMax) this.#patterns.delete(oldest)
    return pattern
  }
}

function compile(regex: string): Pattern | string {
  const { topicPatternCharactersMax, topicPatternInstructionsMax } = limits
  if (regex.length > topicPatternCharactersMax)
    return `it has more than ${topicPatternCharactersMax} characters`
  const { RE2JS, RE2JSSyntaxException } = loadRe2()
  try {
    const compiled = RE2JS.compile(regex)
    if (compiled.programSize() > topicPatternInstructionsMax) return 'its repetitions make it too large'
    return { compiled, names: null, matches: [] }
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return error.getDescription()
    throw error
  }
}

/**
 * Validates a topic's configs as a whole.
 *
 * It checks names, then values, then combinations, and stops at the first problem, so that it reports the
 * same error as Kafka.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { Problem } from '../problem.ts'
import { topicDefinitions } from './definition.ts'
import { parseConfigValue } from './parse-value.ts'
import type { ConfigValue } from './validator.ts'

/** `values` holds only the configs set on the topic. Returns undefined if they are valid. */
export function topicConfigProblem(values: Iterable<readonly [string, string | null]>): Problem | undefined {
  const given = [...values]
  const nulls = given.filter(([, text]) => text === null).map(([name]) => name)
  if (nulls.length > 0) return rejection(`Null value not supported for topic configs: ${nulls.join(',')}`)
  for (const [name] of given) {
    if (!topicDefinitions.has(name)) return rejection(`Unknown topic config name: ${name}`)
  }
  const typed = new Map<string, ConfigValue>()
  for (const [name, text] of given) {
    const definition = topicDefinitions.get(name)
    if (definition === undefined || text === null) continue
    const parsed = parseConfigValue(definition, text)
    if (!parsed.ok) return rejection(parsed.problem)
    typed.set(name, parsed.value)
  }
  return lagProblem(typed)
}

function lagProblem(typed: ReadonlyMap<string, ConfigValue>): Problem | undefined {
  const min = typed.get('min.compaction.lag.ms') ?? 0n
  const max = typed.get('max.compaction.lag.ms')
  if (max === undefined || min <= max) return undefined
  return rejection(
    `conflict topic config setting min.compaction.lag.ms (${min}) > max.compaction.lag.ms (${max})`,
  )
}

function rejection(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_CONFIG, errorMessage }
}

/**
 * Validates static and dynamic broker configs (KIP-226).
 *
 * Read-only configs cannot change dynamically, per-broker configs cannot be set cluster-wide, and security
 * configs need a listener prefix. Unknown names are accepted, because plugins may read them.
 */

import { unitProblem } from '../../common/config/units.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Problem } from '../problem.ts'
import { brokerDefinition } from './definition.ts'
import { parseConfigValue } from './parse-value.ts'
import { isTlsStoreConfig } from './supported-configs.ts'

/** In order of precedence. */
const RETENTION = ['log.retention.ms', 'log.retention.minutes', 'log.retention.hours']

/** Rejects a retention of 0. It is usually meant as unlimited, but would delete every closed segment. */
function retentionProblem(values: ReadonlyMap<string, string | null>): string | undefined {
  const text = RETENTION.map((name) => values.get(name) ?? null).find((value) => value !== null)
  if (text === undefined || text === null || !/^[+-]?0+$/.test(text.trim())) return undefined
  return 'requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1'
}

/** Without a zone, each node would read the time in its own. */
function isZonedTime(text: string): boolean {
  return /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:?\d\d)$/.test(text) && !Number.isNaN(Date.parse(text))
}

/** Returns the first violation of the constraints beyond the range of each value. */
function requirementProblem(values: ReadonlyMap<string, string | null>): string | undefined {
  // A value that is not a number is reported by the parser.
  const of = (name: string): number =>
    Number.parseInt((values.get(name) ?? brokerDefinition(name)?.default ?? '').trim(), 10)
  const idleMs = of('connections.max.idle.ms')
  const delayMs = of('connection.failed.authentication.delay.ms')
  const waitMs = of('replica.fetch.wait.max.ms')
  const confirmedTime = values.get('clock.confirmed.time') ?? null
  const broken = [
    confirmedTime !== null &&
      !isZonedTime(confirmedTime.trim()) &&
      'clock.confirmed.time must be an ISO 8601 time with a zone, such as 2030-01-31T12:00:00Z',
    of('log.roll.ms') < 1 && 'log.roll.ms must be greater than or equal to 1',
    of('log.roll.jitter.ms') < 0 && 'log.roll.jitter.ms must be greater than or equal to 0',
    of('replica.socket.timeout.ms') < waitMs &&
      'replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary socket timeouts',
    of('replica.lag.time.max.ms') < waitMs &&
      'replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent frequent changes in ISR',
    idleMs >= 0 &&
      idleMs <= delayMs &&
      `connection.failed.authentication.delay.ms=${delayMs} should always be less than connections.max.idle.ms=${idleMs} to prevent failed authentication responses from timing out`,
    of('max.connections.per.ip') === 0 &&
      (values.get('max.connections.per.ip.overrides') ?? '') === '' &&
      'max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.',
  ].find((message) => message !== false)
  return broken === undefined ? undefined : `requirement failed: ${broken}`
}

/** Validates dynamic changes. A null value deletes a config. */
export function brokerConfigProblem(
  changes: Iterable<readonly [string, string | null]>,
  clusterWide: boolean,
): Problem | undefined {
  const given = [...changes]
  const names = given.map(([name]) => name)
  const fixed = names.filter((name) => brokerDefinition(name)?.update === 'read-only')
  if (fixed.length > 0) return rejection(`Cannot update these configs dynamically: [${fixed.join(', ')}]`)
  const bare = names.filter(isTlsStoreConfig)
  if (bare.length > 0) {
    const rule =
      'These security configs can be dynamically updated only per-listener using the listener prefix'
    return rejection(`${rule}: [${bare.join(', ')}]`)
  }
  const perBroker = names.filter((name) => brokerDefinition(name)?.update === 'per-broker')
  if (clusterWide && perBroker.length > 0) {
    const rule = 'Cannot update these configs at default cluster level, broker id must be specified'
    return rejection(`${rule}: [${perBroker.join(', ')}]`)
  }
  for (const [name, text] of given) {
    const definition = brokerDefinition(name)
    if (definition === undefined || text === null) continue
    const parsed = parseConfigValue(definition, text)
    if (!parsed.ok) return rejection(parsed.problem)
  }
  const values = new Map(given)
  const problem = retentionProblem(values) ?? requirementProblem(values)
  return problem === undefined ? undefined : rejection(problem)
}

/** Validates a static configuration, with one message per problem. Ignores unknown names. */
export function staticConfigProblems(values: Iterable<readonly [string, string]>): string[] {
  const given = new Map(values)
  const problems: string[] = []
  for (const [name, text] of given) {
    const definition = brokerDefinition(name)
    if (definition === undefined) continue
    const parsed = parseConfigValue(definition, text)
    if (!parsed.ok) problems.push(unitProblem(name, text) ?? parsed.problem)
  }
  const problem = retentionProblem(given) ?? requirementProblem(given)
  return problem === undefined ? problems : [...problems, problem]
}

function rejection(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_REQUEST, errorMessage }
}

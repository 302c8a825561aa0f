/**
 * The BROKER_LOGGER resource (KIP-412). Sluice has one logger, `root`. As in Kafka, its level applies to one broker
 * and lasts until that restarts.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type { IncrementalAlterConfigsRequest } from '../../../protocol/messages/incremental-alter-configs.ts'
import type { LogLevel, LogThreshold } from '../../../runtime/log.ts'
import type { BrokerServices } from './services.ts'

type Resource = IncrementalAlterConfigsRequest['resources'][number]

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

const ROOT = 'root'
const SET = 0
const DELETE = 1

const LEVELS: ReadonlyMap<string | null, LogLevel> = new Map([
  ['TRACE', 'debug'],
  ['DEBUG', 'debug'],
  ['INFO', 'info'],
  ['WARN', 'warn'],
  ['ERROR', 'error'],
  ['FATAL', 'error'],
])

export function describeLoggers(threshold: LogThreshold | undefined): ReadonlyMap<string, string> {
  const level = threshold?.level ?? 'info'
  return new Map([[ROOT, level === 'silent' ? 'OFF' : level.toUpperCase()]])
}

const invalidRequest = (errorMessage: string): Outcome => ({
  errorCode: errorCode.INVALID_REQUEST,
  errorMessage,
})
const invalidConfig = (errorMessage: string): Outcome => ({
  errorCode: errorCode.INVALID_CONFIG,
  errorMessage,
})

function problemOf({ name, configOperation, value }: Resource['configs'][number]): Outcome | null {
  if (configOperation !== SET && configOperation !== DELETE)
    return invalidRequest('A log level can only be set, not appended to or subtracted from.')
  if (name !== ROOT) return invalidConfig(`There is no logger ${name}. The only logger is ${ROOT}.`)
  if (configOperation === DELETE)
    return invalidRequest(`The level of ${ROOT} cannot be deleted. Set it instead.`)
  return LEVELS.has(value)
    ? null
    : invalidConfig(`${value} is not a log level. Use ${[...LEVELS.keys()].join(', ')}.`)
}

export function alterLoggers(
  { config, world }: Pick<BrokerServices, 'config' | 'world'>,
  { resourceName, configs }: Resource,
  validateOnly: boolean,
): Outcome {
  const { logThreshold } = world
  if (resourceName !== String(config.nodeId))
    return invalidRequest(`Unexpected broker id, expected ${config.nodeId} but received ${resourceName}`)
  if (logThreshold === undefined) return invalidConfig('An embedded broker has no log level.')
  const problem = configs.map(problemOf).find((found) => found !== null)
  if (problem !== undefined) return problem
  if (!validateOnly)
    for (const { value } of configs) logThreshold.level = LEVELS.get(value) ?? logThreshold.level
  return { errorCode: errorCode.NONE, errorMessage: null }
}

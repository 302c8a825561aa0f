/**
 * Validates the options of a test cluster at run time, for callers that no compiler checks.
 *
 * They nest several levels deep, so these checks walk them and name the path, where `optionChecker` takes one level.
 */
import { closestName, intendedOption, rule } from '../common/options.ts'
import { brokerDefinitions } from '../coordination/configs/definition.ts'
import { aclOperation } from '../protocol/acl-codes.ts'
import type { InitialRecord, TestClusterOptions, TopicOptions } from './cluster-options.ts'
import type { AclOptions, SecurityOptions } from './security/security-options.ts'
import type { AdvanceOptions } from './test-cluster.ts'

type Check = (value: unknown, path: string) => void

/** What other Kafka libraries call our options. */
const FOREIGN_NAMES: Readonly<Record<string, string>> = {
  brokers: 'nodes',
  topic: 'name',
  numPartitions: 'partitions',
  replicas: 'replicationFactor',
  configEntries: 'configs',
  messages: 'records',
  ssl: 'tls',
  sasl: 'users',
  principal: 'user',
}

function expecting(expected: string, isValid: (value: unknown) => boolean): Check {
  return (value, path) => {
    if (isValid(value)) return
    const actual =
      typeof value === 'string' ? `"${value}"` : Array.isArray(value) ? 'an array' : String(value)
    throw new TypeError(`${path} must be ${expected}, not ${actual}`)
  }
}

const isBytes = (value: unknown): boolean => typeof value === 'string' || ArrayBuffer.isView(value)
const string = expecting('a string', (value) => typeof value === 'string')
const boolean = expecting('true or false', (value) => typeof value === 'boolean')
const number = expecting('a number', Number.isFinite)
const integer = expecting('an integer', Number.isInteger)
const bytes = expecting('a string, a Buffer or null', (value) => value === null || isBytes(value))
const array = expecting('an array', Array.isArray)
const object = expecting('an object', (value) => Object.prototype.toString.call(value) === '[object Object]')

function optional(check: Check): Check {
  return (value, path) => {
    if (value !== undefined) check(value, path)
  }
}

function stringOr(check: Check): Check {
  return (value, path) => {
    if (typeof value !== 'string') check(value, path)
  }
}

function arrayOf(check: Check): Check {
  return (value, path) => {
    array(value, path)
    for (const [index, item] of (value as unknown[]).entries()) check(item, `${path}[${index}]`)
  }
}

function recordOf(check: Check): Check {
  return (value, path) => {
    object(value, path)
    for (const [key, item] of Object.entries(value as object)) check(item, `${path}['${key}']`)
  }
}

function shape<T>(fields: Record<keyof T, Check>): Check {
  const names = Object.keys(fields)
  const foreignNames = Object.fromEntries(Object.entries(FOREIGN_NAMES).filter(([, ours]) => ours in fields))
  return (value, path) => {
    object(value, path)
    const given = value as Record<string, unknown>
    const unknown = Object.keys(given).find((key) => !names.includes(key))
    if (unknown !== undefined) {
      const meant = intendedOption(unknown, names, foreignNames)
      const hint = meant === null ? `Valid options: ${names.join(', ')}.` : `Did you mean "${meant}"?`
      throw new TypeError(`${path}.${unknown} is not an option. ${hint}`)
    }
    for (const [name, check] of Object.entries<Check>(fields)) check(given[name], `${path}.${name}`)
  }
}

const configs = recordOf(
  expecting('a string, a number or a boolean', (value) => value !== undefined && value !== null),
)

/** Rejects misspellings only. Other unknown configs, such as a vendor's, get the broker's usual warning. */
const brokerConfigs: Check = (value, path) => {
  configs(value, path)
  for (const name of Object.keys(value as object)) {
    const meant = brokerDefinitions.has(name) ? null : closestName(name, [...brokerDefinitions.keys()])
    if (meant !== null)
      throw new TypeError(`${path}['${name}'] is not a broker config. Did you mean "${meant}"?`)
  }
}

const topic = shape<TopicOptions>({
  name: string,
  partitions: optional(integer),
  replicationFactor: optional(integer),
  configs: optional(configs),
})

const record = shape<InitialRecord>({
  key: optional(bytes),
  value: bytes,
  headers: optional(recordOf(expecting('a string', isBytes))),
  partition: optional(integer),
  timestampMs: optional(number),
})

const password: Check = (value, path) => {
  if (typeof value !== 'string' || !/^[^\0]+$/.test(value))
    throw new TypeError(`${path} must be a password: a string that is not empty`)
}

const operations = arrayOf(
  expecting(`one of ${Object.keys(aclOperation).join(', ')}`, (value) =>
    Object.hasOwn(aclOperation, String(value)),
  ),
)

const aclFields = shape<AclOptions>({
  user: expecting(
    'a user name without "User:"',
    (value) => typeof value === 'string' && !/^(User:|$)/.test(value),
  ),
  allow: optional(operations),
  deny: optional(operations),
  topic: optional(string),
  group: optional(string),
  transactionalId: optional(string),
  cluster: optional(boolean),
  prefixed: optional(boolean),
})

const acl: Check = (value, path) => {
  aclFields(value, path)
  const { allow, deny, topic, group, transactionalId, cluster } = value as AclOptions
  if (!allow?.length && !deny?.length) throw new TypeError(`${path} needs operations in allow or deny`)
  if (!(topic || group || transactionalId || cluster))
    throw new TypeError(`${path} needs a topic, a group, a transactionalId or cluster: true`)
}

const latency = shape({ minMs: number, maxMs: number })

const cluster = shape<TestClusterOptions & SecurityOptions & { storage: unknown; registry: unknown }>({
  nodes: optional(number),
  topics: optional(arrayOf(stringOr(topic))),
  configs: optional(brokerConfigs),
  records: optional(recordOf(arrayOf(stringOr(record)))),
  tls: optional(boolean),
  users: optional(recordOf(password)),
  acls: optional(arrayOf(acl)),
  seed: optional(number),
  latency: optional(stringOr(latency)),
  tieredStorage: optional(boolean),
  registry: optional(boolean),
  storage: optional(expecting('"memory" or "directory"', rule.oneOf('memory', 'directory').accepts)),
})

/** Throws a TypeError that names the first invalid option. */
export function validateOptions(options: unknown): void {
  cluster(options, 'options')
}

export function validateAdvanceOptions(options: AdvanceOptions): void {
  shape<AdvanceOptions>({ expireMembers: optional(boolean) })(options, 'options')
}

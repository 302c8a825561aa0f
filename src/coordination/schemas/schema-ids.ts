/**
 * Which schema ids each topic may carry, by the records of a registry's topic. It keeps no schema text.
 *
 * A soft-deleted version still counts, because consumers can still resolve its id.
 */

const STRATEGY_PACKAGE = 'io.confluent.kafka.serializers.subject.'
export const SUBJECT_NAME_STRATEGIES = {
  topic: `${STRATEGY_PACKAGE}TopicNameStrategy`,
  record: `${STRATEGY_PACKAGE}RecordNameStrategy`,
  topicRecord: `${STRATEGY_PACKAGE}TopicRecordNameStrategy`,
} as const

/** A string is a guid, as 32 hexadecimal digits. */
export type SchemaId = number | string

/** Describes a set of subjects, such as `subject orders-value`. Messages quote it. */
export type Scope = string

const bySubject = (subject: string): Scope => `subject ${subject}`
const byTopicAndRecordName = (topic: string): Scope =>
  `subject ${topic}-NAME, where NAME is that of its record`
const BY_RECORD_NAME: Scope = 'the name of its record'

export function scopeOf(strategy: string, topic: string, field: 'key' | 'value'): Scope {
  if (strategy === SUBJECT_NAME_STRATEGIES.record) return BY_RECORD_NAME
  if (strategy === SUBJECT_NAME_STRATEGIES.topicRecord) return byTopicAndRecordName(topic)
  return bySubject(`${topic}-${field}`)
}

interface Version {
  readonly ids: readonly SchemaId[]
  readonly scopes: readonly Scope[]
}

function versionOf(subject: string, valueText: string): Version {
  const { id, guid, schema, schemaType } = JSON.parse(valueText)
  const scopes = [bySubject(subject)]
  for (const name of recordNames(schemaType ?? 'AVRO', schema)) {
    if (subject === name) scopes.push(BY_RECORD_NAME)
    if (subject.endsWith(`-${name}`)) scopes.push(byTopicAndRecordName(subject.slice(0, -name.length - 1)))
  }
  return { ids: typeof guid === 'string' ? [id, guid.replaceAll('-', '')] : [id], scopes }
}

export class SchemaIds {
  /** By version number and subject. */
  readonly #versions = new Map<string, Version>()
  /** How many versions have each id. */
  readonly #counts = new Map<Scope, Map<SchemaId, number>>()

  has(scope: Scope, id: SchemaId): boolean {
    return this.#counts.get(scope)?.has(id) === true
  }

  /** Ignores the records that hold no schema. Throws if a record is malformed. */
  apply(keyText: string, valueText: string | null): void {
    const { keytype, subject, version } = JSON.parse(keyText)
    // Other contexts issue the same ids for other schemas.
    if (keytype !== 'SCHEMA' || subject.startsWith(':.')) return

    const key = `${version} ${subject}`
    const next = valueText === null ? undefined : versionOf(subject, valueText)
    this.#count(this.#versions.get(key), -1)
    this.#count(next, 1)
    if (next === undefined) this.#versions.delete(key)
    else this.#versions.set(key, next)
  }

  #count(version: Version | undefined, change: 1 | -1): void {
    for (const scope of version?.scopes ?? []) {
      const counts = this.#counts.get(scope) ?? new Map<SchemaId, number>()
      for (const id of version?.ids ?? []) {
        const count = (counts.get(id) ?? 0) + change
        if (count === 0) counts.delete(id)
        else counts.set(id, count)
      }
      if (counts.size === 0) this.#counts.delete(scope)
      else this.#counts.set(scope, counts)
    }
  }
}

const PROTO_TOKENS = /\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[\w.]+|[{};]/g

/** The full names of all messages, nested ones included. */
function messageNames(text: string): string[] {
  const tokens = (text.match(PROTO_TOKENS) ?? []).filter((token) => !token.startsWith('/'))
  const names: string[] = []
  /** The open blocks. Null is one that is no message. */
  const scopes: (string | null)[] = []
  let prefix = ''

  for (const [index, token] of tokens.entries()) {
    if (token === 'package' && scopes.length === 0 && tokens[index + 2] === ';')
      prefix = `${tokens[index + 1]}.`
    else if (token === '}') scopes.pop()
    else if (token === '{') {
      const name = tokens[index - 2] === 'message' ? (tokens[index - 1] as string) : null
      scopes.push(name)
      if (name !== null) names.push(scopes.join('.'))
    }
  }
  return names.map((name) => prefix + name)
}

/** The names under which the record name strategies register a schema. The registry has validated its text. */
export function recordNames(schemaType: string, text: string): string[] {
  if (schemaType === 'PROTOBUF') return messageNames(text)
  const { title, name, namespace } = (JSON.parse(text) ?? {}) as Record<string, unknown>
  if (schemaType === 'JSON') return typeof title === 'string' ? [title] : []
  if (typeof name !== 'string') return []
  return [name.includes('.') || !namespace ? name : `${namespace}.${name}`]
}

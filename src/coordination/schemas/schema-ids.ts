/**
 * Which schema ids each topic may carry, by the records of a registry's topic. It keeps no schema text.
 *
 * A soft-deleted version still counts, because consumers can still resolve its id.
 */
import { recordNames } from './record-names.ts'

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

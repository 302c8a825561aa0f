/** The registry's state, rebuilt from `_schemas`. Only `apply` changes it. */
import { isObject } from '../../common/http/json-body.ts'
import { DEFAULT_CONTEXT, parseSubject, type Subject } from '../subject.ts'
import {
  type ConfigValue,
  contentKey,
  guidOf,
  type JsonObject,
  type SchemaContent,
  type SchemaVersion,
} from './records.ts'

/** Maps a key to the versions that have it. Most lists have one entry. */
class VersionIndex<Key> {
  readonly #lists = new Map<Key, SchemaVersion[]>()

  get(key: Key): readonly SchemaVersion[] {
    return this.#lists.get(key) ?? []
  }

  keys(): Iterable<Key> {
    return this.#lists.keys()
  }

  /** Keeps each list in the order of version numbers. */
  add(key: Key, stored: SchemaVersion): void {
    const list = this.#lists.get(key)
    if (list === undefined) this.#lists.set(key, [stored])
    else list.splice(list.findLastIndex(({ version }) => version <= stored.version) + 1, 0, stored)
  }

  remove(key: Key, stored: SchemaVersion): void {
    const rest = this.get(key).filter((other) => other !== stored)
    if (rest.length > 0) this.#lists.set(key, rest)
    else this.#lists.delete(key)
  }
}

function versionKey(subject: string, version: number): string {
  return `${version} ${subject}`
}

function storedVersionOf(key: JsonObject, value: JsonObject): SchemaVersion {
  const { id, schema, references, schemaType, metadata, ruleSet, guid, deleted } =
    value as Partial<SchemaVersion>
  if (!Number.isInteger(id) || typeof schema !== 'string') throw new Error('the value has no id or no schema')
  const content: SchemaContent = {
    schemaType: schemaType ?? 'AVRO',
    schema,
    references: references ?? [],
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
  }
  const { subject, version } = key as Pick<SchemaVersion, 'subject' | 'version'>
  return {
    ...content,
    subject,
    version,
    id: id as number,
    guid: guid ?? guidOf(content),
    deleted: deleted === true,
  }
}

export class RegistryState {
  readonly #bySubject = new VersionIndex<string>()
  /** The ids of all contexts. */
  readonly #byId = new VersionIndex<number>()
  readonly #byGuid = new VersionIndex<string>()
  readonly #byText = new VersionIndex<string>()
  /** By the `versionKey` of the version that they reference. */
  readonly #referrers = new VersionIndex<string>()
  readonly #maxIds = new Map<string, number>([[DEFAULT_CONTEXT, 0]])
  /** By qualified subject or context. Null is the default of all subjects. */
  readonly configs = new Map<string | null, ConfigValue>()
  readonly modes = new Map<string | null, string>()

  get contexts(): string[] {
    return [...this.#maxIds.keys()].sort()
  }

  /** Sorted. Includes the subjects whose versions are all soft-deleted. */
  get subjects(): Subject[] {
    return [...this.#bySubject.keys()].sort().map((qualified) => parseSubject(qualified))
  }

  /** Oldest first. */
  versionsOf(subject: string, includesDeleted = false): readonly SchemaVersion[] {
    const all = this.#bySubject.get(subject)
    return includesDeleted ? all : all.filter(({ deleted }) => !deleted)
  }

  /** Soft-deleted versions are found too. */
  version(subject: string, version: number): SchemaVersion | undefined {
    return this.#bySubject.get(subject).findLast((stored) => stored.version === version)
  }

  /** In all contexts. */
  withId(id: number): readonly SchemaVersion[] {
    return this.#byId.get(id)
  }

  withGuid(guid: string): readonly SchemaVersion[] {
    return this.#byGuid.get(guid)
  }

  /** The id that this content already has in the context. */
  idOf(context: string, content: SchemaContent): number | undefined {
    const key = contentKey(content)
    return this.#byText
      .get(content.schema)
      .find((stored) => parseSubject(stored.subject).context === context && contentKey(stored) === key)?.id
  }

  referrersOf({ subject, version }: SchemaVersion): readonly SchemaVersion[] {
    return this.#referrers.get(versionKey(subject, version))
  }

  /** The highest id that the context has ever had. */
  maxId(context: string): number {
    return this.#maxIds.get(context) ?? 0
  }

  /** Skips unknown key types. Throws if the record is malformed. */
  apply(keyText: string, valueText: string | null): void {
    const key: unknown = JSON.parse(keyText)
    if (!isObject(key)) throw new Error('the key is not an object')
    const scope = typeof key.subject === 'string' ? key.subject : null
    const parse = (): JsonObject | null => (valueText === null ? null : (JSON.parse(valueText) as JsonObject))
    switch (key.keytype) {
      case 'SCHEMA':
        this.#applySchema(key, parse())
        return
      case 'CONFIG': {
        const fields = Object.entries(parse() ?? {}).filter(
          ([name, value]) => value !== null && !['subject', 'offset', 'ts'].includes(name),
        )
        if (fields.length === 0) this.configs.delete(scope)
        else this.configs.set(scope, Object.fromEntries(fields))
        return
      }
      case 'MODE': {
        const mode = parse()?.mode
        if (typeof mode === 'string') this.modes.set(scope, mode)
        else this.modes.delete(scope)
        return
      }
      case 'DELETE_SUBJECT':
        this.#softDelete(scope ?? '', Number(parse()?.version ?? 0))
        return
      case 'CLEAR_SUBJECT':
        if (valueText !== null) this.#removeSoftDeleted(scope)
        return
      case 'CONTEXT':
      case 'MAX_ID':
        if (valueText !== null) this.#raiseMaxId(String(key.context), Number(parse()?.id ?? 0))
    }
  }

  #applySchema(key: JsonObject, value: JsonObject | null): void {
    const { subject, version } = key
    if (typeof subject !== 'string' || typeof version !== 'number')
      throw new Error('the key has no subject or no version')
    const next = value && storedVersionOf(key, value)
    const previous = this.version(subject, version)
    if (previous !== undefined) this.#index('remove', previous)
    if (next === null) return
    this.#index('add', next)
    this.#raiseMaxId(parseSubject(subject).context, next.id)
  }

  #softDelete(subject: string, lastVersion: number): void {
    for (const stored of this.versionsOf(subject)) {
      if (stored.version > lastVersion) continue
      this.#index('remove', stored)
      this.#index('add', { ...stored, deleted: true })
    }
  }

  /** Confluent's registry does this when it enters IMPORT mode. */
  #removeSoftDeleted(scope: string | null): void {
    const { context, name, qualified } = parseSubject(scope ?? '')
    const subjects = name === '' ? this.subjects.filter((one) => one.context === context) : [{ qualified }]
    for (const subject of subjects)
      for (const stored of [...this.versionsOf(subject.qualified, true)])
        if (stored.deleted) this.#index('remove', stored)
  }

  #raiseMaxId(context: string, id: number): void {
    this.#maxIds.set(context, Math.max(id, this.maxId(context)))
  }

  #index(change: 'add' | 'remove', stored: SchemaVersion): void {
    this.#bySubject[change](stored.subject, stored)
    this.#byId[change](stored.id, stored)
    this.#byGuid[change](stored.guid, stored)
    this.#byText[change](stored.schema, stored)
    for (const { subject, version } of stored.references) {
      const target = parseSubject(subject, parseSubject(stored.subject).context)
      this.#referrers[change](versionKey(target.qualified, version), stored)
    }
  }
}

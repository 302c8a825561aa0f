/** The schemas of the registry's requests and responses. Clients differ in what they send for "not given". */
import { SCHEMA_TYPES } from '../../../serde/schema.ts'
import * as s from '../../common/http/api/schema.ts'
import { registryError } from '../errors.ts'
import { registryLimits as limits } from '../limits.ts'
import { COMPATIBILITY_LEVELS, MODES } from '../settings.ts'
import { parseSubject, type Subject } from '../subject.ts'

/** A body that is not an object keeps the general error. */
function refusedAs<Of extends s.Schema>(kind: Parameters<typeof registryError>[0], schema: Of): Of {
  return s.refusedWith((problem) => (problem.path ? registryError(kind, problem.message) : problem), schema)
}

function absentIf<Value>(blanks: readonly unknown[], schema: s.Schema<Value>) {
  return s.rewritten((value) => (blanks.includes(value) ? undefined : value), s.optional(schema))
}

function subjectSchema(needsName: boolean): s.Schema<Subject> {
  const expected = `1 to ${limits.subjectLengthMax} characters, and no control characters`
  const schema = s.custom(s.string.json, expected, (value = '') => {
    const text = String(value)
    const subject = parseSubject(text)
    const isValid = text.length <= limits.subjectLengthMax && !/\p{Cc}/u.test(text)
    return isValid && (subject.name !== '' || !needsName) ? subject : undefined
  })
  return s.refusedWith(() => registryError('invalidSubject', `A subject has ${expected}.`), schema)
}

const id = s.between(1, limits.idMax)
const versionSelector = s.union(s.choice(['latest']), id)

export const subject = subjectSchema(true)
/** It may also name a context, or be empty for the whole registry. */
export const scope = subjectSchema(false)

/** Clients look for the first sentence of the refusal. */
export const version = s.custom(versionSelector.json, 'a version', (value) => {
  const text = String(value).trim().replace(/^-1$/, 'latest')
  const message = `The specified version '${text.slice(0, 100)}' is not a valid version id. Use "latest" or an integer from 1 to ${limits.idMax}.`
  return s.refusedWith(() => registryError('invalidVersion', message), versionSelector).read(text, 'version')
})

/** It never refuses a position that is too large for a double. */
const position = absentIf(
  [''],
  s.custom(s.integer.json, 'an integer', (text) => (/^-?\d+$/.test(String(text)) ? Number(text) : undefined)),
)

export const page = { offset: position, limit: s.described('A negative limit is none.', position) }
export const format = s.described(
  'Such as resolved for Avro, or serialized for Protobuf.',
  s.optional(s.string),
)
export const deleted = s.described('Includes what is soft-deleted.', s.flag)

const reference = s.named(
  'SchemaReference',
  s.object({
    name: s.string,
    subject: s.string,
    version: s.described('-1 is the latest.', s.union(s.between(-1, -1), id)),
  }),
)

const contract = s.record(s.unknown)

export const newSchema = refusedAs(
  'invalidSchema',
  s.named(
    'NewSchema',
    s.object({
      schema: s.refusedWith(
        () =>
          registryError(
            'invalidSchema',
            'Empty schema: the field "schema" must be a string with the text of the schema.',
          ),
        s.rewritten((text) => (typeof text === 'string' && text.trim() === '' ? '' : text), s.nonEmpty),
      ),
      schemaType: s.rewritten((type) => type || undefined, s.withDefault(s.choice(SCHEMA_TYPES), 'AVRO')),
      references: s.withDefault(s.array(reference, limits.dependenciesMax), []),
      metadata: s.optional(contract),
      ruleSet: s.optional(contract),
      id: s.described('Only in IMPORT mode.', absentIf([-1, 0], id)),
      version: absentIf([-1, 0], id),
    }),
  ),
)

export const storedSchema = s.named(
  'StoredSchema',
  s.object({
    subject: s.string,
    version: s.integer,
    id: s.integer,
    guid: s.string,
    schemaType: s.string,
    references: s.optional(s.array(reference)),
    metadata: s.optional(contract),
    ruleSet: s.optional(contract),
    schema: s.string,
    deleted: s.boolean,
    maxId: s.described('Only with fetchMaxId.', s.optional(s.integer)),
  }),
)

export const schemaText = s.described('The text of the schema, which is not JSON for Protobuf.', s.unknown)

const level = s.optional(
  s.refusedWith(
    () =>
      registryError(
        'invalidConfig',
        `Invalid compatibility level. Valid values are ${COMPATIBILITY_LEVELS.join(', ')}.`,
      ),
    s.choice(COMPATIBILITY_LEVELS),
  ),
)

export const configChanges = refusedAs(
  'invalidConfig',
  s.named(
    'ConfigChanges',
    s.object({
      compatibility: level,
      compatibilityLevel: s.described('Another name of compatibility.', level),
      compatibilityPolicy: s.optional(s.choice(['STRICT', 'LENIENT'])),
      normalize: s.optional(s.boolean),
      validateNewSchemas: s.optional(s.boolean),
      alias: s.optional(s.string),
    }),
  ),
)

export const config = s.named(
  'Config',
  s.object({
    compatibilityLevel: s.optional(s.string),
    compatibilityPolicy: s.optional(s.string),
    normalize: s.optional(s.boolean),
    validateNewSchemas: s.optional(s.boolean),
    alias: s.optional(s.string),
  }),
)

export const modeChange = s.object({
  mode: s.refusedWith(
    () => registryError('invalidMode', `Invalid mode. Valid values are ${MODES.join(', ')}.`),
    s.choice(MODES),
  ),
})

export const mode = s.named('Mode', s.object({ mode: s.string }))
